package main

import (
	"flag"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
)

// fileInputs lists the commands whose arguments may be files, and the flags that name a file.
func fileInputs() (members []string) {
	for _, row := range commands() {
		if row.New == nil {
			continue
		}
		if row.Files {
			members = append(members, row.Name)
		}
		own, _ := cli.SplitFlags(row.Flags())
		for _, f := range own {
			if placeholder, usage := flag.UnquoteUsage(f); placeholder == "file" || strings.Contains(usage, "@FILE") {
				members = append(members, row.Name+" -"+f.Name)
			}
		}
	}
	return members
}

// A document is the valid content of a file, and a variant that gives one key two values.
type document struct{ valid, repeated string }

// A fileInput is a command line that reads the file input/config/file.json, which may hold HCL.
type fileInput struct {
	line      string
	documents []document
}

func fileInputRows() map[string]fileInput {
	const file, token = "input/config/file.json", "-accessor-id=00000000-0000-0000-0000-000000000002"
	entries := []document{
		{`{"Kind": "service-defaults", "Name": "a"}`, `{"Kind": "service-defaults", "Name": "b", "name": "a"}`},
		{"Kind = \"service-defaults\"\nName = \"a\"\n", "Kind = \"service-defaults\"\nName = \"b\"\nKind = \"service-defaults\"\nName = \"a\"\n"},
	}
	templates := []document{{`{"TemplatedPolicy": {"builtin/node": {"Name": "a"}}}`, `{"TemplatedPolicy": {"builtin/node": {"Name": "b", "Name": "a"}}}`}}
	rules := []document{
		{`{"operator": "read"}`, `{"operator": "deny", "operator": "read"}`},
		{`operator = "read"`, `{"Name": "p", "Rules": "operator = \"read\""}`}, // a policy in the form of the API would lose all its rules
	}
	const arns = `"BoundIAMPrincipalARNs": ["arn:aws:iam::123456789012:role/a"]`
	methods := []document{{`{` + arns + `}`, `{"ServerIDHeaderValue": "a", "ServerIDHeaderValue": "", ` + arns + `}`}}
	const call = `"SourceName": "a", "DestinationName": "b"`
	intentions := []document{{`{` + call + `, "Action": "allow"}`, `{` + call + `, "Action": "deny", "Action": "allow"}`}}
	authorities := []document{{`{"Provider": "consul"}`, `{"Provider": "vault", "Provider": "consul"}`}}
	keys := []document{{`[{"key": "a", "value": ""}]`, `[{"key": "b", "value": "", "key": "a", "value": ""}]`}}
	return map[string]fileInput{
		"apply":                              {"apply -validate input", entries},
		"config write":                       {"config write " + file, entries},
		"config delete -filename":            {"config delete -filename=" + file, entries},
		"connect ca set-config -config-file": {"connect ca set-config -config-file=" + file, authorities},
		"intention create":                   {"intention create -file " + file, intentions},
		"kv import":                          {"kv import @" + file, keys},

		"acl auth-method create -config":                  {"acl auth-method create -name=m -type=aws-iam -config=@" + file, methods},
		"acl auth-method update -config":                  {"acl auth-method update -name=m -config=@" + file, methods},
		"acl policy create -rules":                        {"acl policy create -name=p -rules=@" + file, rules[:1]},
		"acl policy update -rules":                        {"acl policy update -name=p -rules=@" + file, rules},
		"acl role create -templated-policy-file":          {"acl role create -name=r -templated-policy-file=" + file, templates},
		"acl role update -append-templated-policy-file":   {"acl role update -name=r -append-templated-policy-file=" + file, templates},
		"acl role update -replace-templated-policy-file":  {"acl role update -name=r -replace-templated-policy-file=" + file, templates},
		"acl templated-policy preview -file":              {"acl templated-policy preview -file=" + file, templates},
		"acl token create -templated-policy-file":         {"acl token create -templated-policy-file=" + file, templates},
		"acl token update -append-templated-policy-file":  {"acl token update " + token + " -append-templated-policy-file=" + file, templates},
		"acl token update -replace-templated-policy-file": {"acl token update " + token + " -replace-templated-policy-file=" + file, templates},
	}
}

func TestEveryFileInputHasARuleForRepeatedKeys(t *testing.T) {
	requireRows(t, fileInputs(), fileInputRows(), map[string][]string{
		"the last value of an agent's file or a registration wins, because appended overrides rely on that": {
			"validate", "services register", "services deregister", "operator upgrade check -config-file", "migrate check -config-file",
			"migrate rollback -config-file",
		},
		"a token, a value, a key or a certificate has no keys": {
			"acl bootstrap", "kv put", "login -bearer-token-file", "acl auth-method create -kubernetes-ca-cert", "acl auth-method update -kubernetes-ca-cert",
			"connect envoy -grpc-ca-file", "connect envoy -prometheus-ca-file", "connect envoy -prometheus-cert-file", "connect envoy -prometheus-key-file",
			"operator raft recover -key-file", "migrate verify -consul-token-file", "cluster adopt -ca", "cluster adopt -key", "cluster create -token-file",
			"cluster datacenter join -join-token-file", "cluster join -token-file", "init rotate-ca trust -token-file", "init rotate-ca switch -token-file",
			"init rotate-ca finish -token-file", "init rotate-gossip-key -token-file", "init tokens -token-file", "tls cert create -ca", "tls cert create -key",
		},
		"a snapshot or a data directory is not written by hand": {
			"snapshot decode", "snapshot inspect", "snapshot restore", "kv rollback -from-snapshot", "migrate verify -snapshot", "cluster create -from-snapshot",
			"migrate rollback -snapshot", "operator raft recover",
		},
		"the command writes or ignores the file": {
			"man-pages", "export", "snapshot save", "snapshot agent", "snapshot agent -config-file", "login -token-sink-file",
			"connect envoy -admin-access-log-path", "connect proxy -access-log",
		},
		"the row of its flag covers the command": {"config delete", "connect ca set-config"},
	})
}

func TestNoFileInputLosesAValue(t *testing.T) {
	a := newTargetAgent(t)
	if err := os.MkdirAll("input/config", 0o700); err != nil {
		t.Fatal(err)
	}
	rows := fileInputRows()
	for _, name := range slices.Sorted(maps.Keys(rows)) { // create precedes update
		run := func(text string) (int, string) {
			if err := os.WriteFile("input/config/file.json", []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			return a.run(rows[name].line)
		}
		for _, d := range rows[name].documents {
			refused := []string{d.repeated}
			if strings.ContainsAny(d.valid[:1], "{[") { // in HCL, a copy repeats each value and loses none
				refused = append(refused, d.valid+"\n"+d.valid)
			}
			for _, text := range refused {
				if code, out := run(text); code == 0 || strings.Contains(out, "interface {}") {
					t.Errorf("%s with %s: exit code %d: %s", name, text, code, out)
				}
			}
			if code, out := run(d.valid); code != 0 {
				t.Errorf("%s with %s: %s", name, d.valid, out)
			}
		}
	}
}
