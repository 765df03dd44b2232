package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
)

const serverWithACLs = oneServer + `acl { enabled = true default_policy = "deny" tokens { initial_management = "root" agent = "root" default = "root" } }`

// newFolder writes files, which are given by their paths, to a new folder.
func newFolder(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// A writeHook is a transport that calls itself in place of each request that writes. send passes the request on.
type writeHook func(send func() (*http.Response, error)) (*http.Response, error)

func (h writeHook) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Close = true
	send := func() (*http.Response, error) { return http.DefaultTransport.RoundTrip(r) }
	if r.Method == http.MethodGet {
		return send()
	}
	if r.URL.Path == "/v1/txn" {
		body, err := r.GetBody()
		if err != nil {
			return nil, err
		}
		var ops []struct{ KV struct{ Verb string } }
		if json.NewDecoder(body).Decode(&ops) == nil && ops[0].KV.Verb == "get-or-empty" {
			return send()
		}
	}
	return h(send)
}

// lictorWithHook is like lictor, but returns both outputs together.
func (a *realAgent) lictorWithHook(hook writeHook, args ...string) (code int, output string) {
	var out bytes.Buffer
	env := map[string]string{"CONSUL_HTTP_ADDR": a.HTTPAddrs()[0].String()}
	c := &cli.Console{Out: &out, Err: &out, Transport: hook, Getenv: func(name string) string { return env[name] }}
	return run(a.t.Context(), c, args), out.String()
}

func shopFiles(value string) map[string]string {
	return map[string]string{
		"kv/shop/port": value, "kv/shop/color": value, "policies/shop.hcl": fmt.Sprintf(`key %q { policy = "read" }`, value),
		"config/web.hcl": fmt.Sprintf(`Kind = "service-defaults" Name = "web" Meta { value = %q }`, value),
	}
}

func TestApplyKeepsWhatFilesCannotHold(t *testing.T) {
	a := newRealAgent(t, serverWithACLs)
	a.expect(0, "", "acl policy create -name=SHOP -description=ours -valid-datacenter=dc1")
	a.expect(0, "", "kv put -flags=42 shop/port old-secret")
	dir := newFolder(t, shopFiles("new"))
	if plan := a.expect(2, "Plan: 2 to create, 2 to update, 0 to delete.", "apply -dry-run", dir); strings.Contains(plan, "old-secret") {
		t.Errorf("the plan shows a value:\n%s", plan)
	}
	a.expect(2, "update key    shop/port\n    -old-secret\n", "apply -dry-run -show-values", dir)
	a.expect(0, `"KeyTransactions": 1`, "apply -format=json", dir)
	a.expect(0, "Description:      ours\nDatacenters:      dc1\n", "acl policy read -name=shop")
	a.expect(0, "Flags            42", "kv get -detailed shop/port")

	a.expect(0, "", "kv put -ttl=1h shop/port live")
	a.expect(1, "Cannot update key shop/port: it has a TTL", "apply", dir)
}

func TestApplyMovesKeysIntoAValuesFile(t *testing.T) {
	a := newRealAgent(t, oneServer)
	a.expect(0, "Applied 1 of 1", "apply -prune=shop", newFolder(t, map[string]string{"kv/shop/timeout": "9s\n"}))
	values := func(text string) string { return newFolder(t, map[string]string{"values/shop.yaml": text}) }
	a.expect(0, "3 to create, 0 to update, 0 to delete", "apply -prune=shop", values("timeout: 9s\nhosts: [db1, db2]\nproxy:\n"))
	a.expect(0, "0 to create, 0 to update, 1 to delete", "apply -prune=shop", values("timeout: 9s\nhosts: [db1]\nproxy:\n"))
	a.expect(1, "shop.yaml: line 2:", "apply -prune=shop", values("timeout: 1s\ntimeout: 2s\n"))
	a.expect(0, "shop/hosts/0:db1\nshop/proxy:\nshop/timeout:9s\n", "kv get -recurse shop/")
}

func TestApplyNamesTheIntentionIDsThatItRemoves(t *testing.T) {
	a := newRealAgent(t, oneServer)
	a.expect(0, "", "intention create -meta=owner=shop web db")
	dir := t.TempDir()
	a.expect(0, "", "export", dir)
	a.expect(0, "Plan: 0 to create, 0 to update, 0 to delete.", "apply", dir)
	a.expect(0, "owner", "intention get web db")

	const warning = "removes the IDs, times and Meta"
	intentions := func(action string) string {
		text := fmt.Sprintf(`Kind = "service-intentions" Name = "db" Sources = [{ Name = "web" Action = %q }]`, action)
		return newFolder(t, map[string]string{"config/db.hcl": text})
	}
	a.expect(2, warning, "apply -dry-run", intentions("deny"))
	a.expect(0, warning, "apply", intentions("deny"))
	if code, _, stderr := a.lictor("apply", intentions("allow")); code != 0 || strings.Contains(stderr, warning) {
		t.Errorf("an entry without IDs: exit code %d:\n%s", code, stderr)
	}
}

func TestApplyStopsAtAWriteAfterItsPlan(t *testing.T) {
	a := newRealAgent(t, serverWithACLs)
	theirs := filepath.Join(newFolder(t, shopFiles("theirs")), "config/web.hcl")
	for _, c := range []struct{ meanwhile, failure, read, kept string }{
		{"kv put shop/port theirs", `key "shop/port"`, "kv get -recurse shop/", "shop/color:old\nshop/port:theirs\n"},
		{"config write " + theirs, "apply the folder there first", "config read -kind=service-defaults -name=web", "theirs"},
		{`kv put lictor/apply/shop {"Version":1}`, "only one run", "kv get shop/port", "old"},
	} {
		a.expect(0, "", "apply -prune=shop", newFolder(t, shopFiles("old")))
		files := shopFiles("new")
		files["kv/shop/added"] = ""
		interfere := func(send func() (*http.Response, error)) (*http.Response, error) {
			a.expect(0, "", c.meanwhile)
			return send()
		}
		if code, out := a.lictorWithHook(interfere, "apply", "-prune=shop", newFolder(t, files)); code != 1 || !strings.Contains(out, c.failure) {
			t.Errorf("%s: exit code %d:\n%s", c.meanwhile, code, out)
		}
		a.expect(0, c.kept, c.read)
	}
}

// The write of the gateway unbinds the route, which changes the route's status and index.
func TestApplyMovesAGatewayWithItsRoute(t *testing.T) {
	a := newRealAgent(t, oneServer)
	folder := func(host string) string {
		return newFolder(t, map[string]string{
			"config/web.hcl": `Kind = "service-defaults" Name = "web" Protocol = "http"`,
			"config/gateway.hcl": fmt.Sprintf(`Kind = "api-gateway" Name = "edge"
				Listeners = [{ Name = "http", Port = 8080, Protocol = "http", Hostname = %q }]`, host),
			"config/route.hcl": fmt.Sprintf(`Kind = "http-route" Name = "web" Hostnames = [%q]
				Parents = [{ Kind = "api-gateway", Name = "edge" }] Rules = [{ Services = [{ Name = "web" }] }]`, host),
		})
	}
	a.expect(0, "Applied 3 of 3", "apply", folder("old.example.com"))
	a.expect(0, "Applied 2 of 2", "apply", folder("new.example.com"))

	interfere := func(send func() (*http.Response, error)) (*http.Response, error) {
		a.expect(0, "", "config write", filepath.Join(folder("theirs.example.com"), "config/route.hcl"))
		return send()
	}
	if code, out := a.lictorWithHook(interfere, "apply", folder("ours.example.com")); code != 1 || !strings.Contains(out, "changed after the plan") {
		t.Errorf("after another's write, the exit code is %d:\n%s", code, out)
	}
	a.expect(0, "theirs.example.com", "config read -kind=http-route -name=web")
}

func TestApplyPrunesCautiously(t *testing.T) {
	a := newRealAgent(t, serverWithACLs)
	files := shopFiles("1")
	a.expect(0, "Applied 4 of 4", "apply -prune=shop", newFolder(t, files))
	a.expect(1, "Invalid -prune name", "apply -prune=", newFolder(t, files))
	a.expect(1, "has no files", "apply -prune=shop", t.TempDir())
	a.expect(1, "none of the config entries", "apply -prune=shop", newFolder(t, map[string]string{"kv/shop/port": "1"}))

	a.expect(0, "0 to create", "apply -prune=other", newFolder(t, map[string]string{"kv/shop/color": "1"}))
	delete(files, "kv/shop/color")
	a.expect(0, "0 to delete", "apply -prune=shop", newFolder(t, files))
	a.expect(0, "3 to delete", "apply -prune=shop -allow-delete-all", t.TempDir())
	a.expect(0, "1", "kv get shop/color")

	a.expect(0, "", "kv put lictor/apply/shop garbage")
	a.expect(1, "unreadable", "apply -prune=shop", newFolder(t, files))
}

func TestApplyDoesNotPruneWhatItFailedToTakeOver(t *testing.T) {
	a := newRealAgent(t, serverWithACLs)
	const secret = "11111111-aaaa-bbbb-cccc-000000000001"
	a.expect(0, "", "acl policy create -name=team", `-rules=acl = "read" service_prefix "" { policy = "read" } key_prefix "" { policy = "read" }
		key_prefix "lictor/apply/" { policy = "write" }`)
	a.expect(0, "", "acl token create -policy-name=team -secret="+secret)
	a.expect(0, "", "apply", newFolder(t, shopFiles("theirs")))
	own := map[string]string{"kv/team/a": "1", "policies/team-a.hcl": "", "config/team.hcl": `Kind = "service-defaults" Name = "team"`}
	a.expect(0, "", "apply -prune=team", newFolder(t, own))

	mistaken := shopFiles("ours")
	maps.Copy(mistaken, own)
	a.expect(1, "Permission denied", "apply -prune=team -token="+secret, newFolder(t, mistaken))
	a.expect(0, "0 to delete", "apply -prune=team -dry-run", newFolder(t, own))

	a.expect(0, "Applied 4 of 4", "apply -prune=team", newFolder(t, mistaken))
	a.expect(2, "4 to delete", "apply -prune=team -dry-run", newFolder(t, own))
}

func TestApplyAndExportWithALimitedToken(t *testing.T) {
	a := newRealAgent(t, serverWithACLs)
	const secret = "11111111-aaaa-bbbb-cccc-000000000001"
	a.expect(0, "", "acl policy create -name=team", `-rules=key_prefix "team/" { policy = "write" } service "team" { policy = "write" }`)
	a.expect(0, "", "acl token create -policy-name=team -secret="+secret)
	a.expect(0, "", "apply", newFolder(t, shopFiles("1")))
	apply := "apply -token=" + secret
	a.expect(0, "Applied 1 of 1", apply, newFolder(t, map[string]string{"kv/team/a": "1"}))
	for name, content := range shopFiles("1") {
		a.expect(1, "Permission denied", apply+" -dry-run", newFolder(t, map[string]string{"kv/team/a": "1", name: content}))
	}
	router := newFolder(t, map[string]string{"config/a.hcl": `Kind = "service-router" Name = "team"`})
	a.expect(1, "does not permit advanced routing", "apply -token=root -dry-run", router)
	a.expect(2, "Warning: ACLs may hide config entries", apply+" -dry-run", router)

	a.expect(2, "ACLs hide some objects", "export -token="+secret, t.TempDir())
	a.expect(2, "No ACL token was sent", "export", t.TempDir())
	dir := t.TempDir()
	a.expect(0, "Keys: 3, policies: 2, config entries: 1.", "export -token=root", dir)
	a.expect(0, "0 to create, 0 to update", "apply -dry-run", dir)
	a.expect(1, "already exists", "export", dir)
}

func TestExportTakesOnlyItsPrefixes(t *testing.T) {
	a := newRealAgent(t, serverWithACLs)
	a.expect(0, "", "apply", newFolder(t, shopFiles("1")))
	a.expect(0, "", "kv put vault/core/keyring sealed")
	a.expect(0, "", "kv put -flags=1 service/db/leader db1")
	a.expect(0, "Keys: 2, policies: 1, config entries: 1.", "export -token=root -prefix=/shop/ -prefix=shop/port", t.TempDir())
	a.expect(0, `no key starts with "shop/*"`, "export -token=root -prefix=shop/*", t.TempDir())
	a.expect(1, "-prefix is empty", "export -token=root -prefix=shop/ -prefix=", t.TempDir())
}

func TestImportStopsAtTheFirstKeyThatFails(t *testing.T) {
	a := newRealAgent(t, oneServer)
	var entries []string
	var imported strings.Builder
	for i := range 200 {
		entries = append(entries, fmt.Sprintf(`{"key": "k%03d"}`, i))
		fmt.Fprintf(&imported, "Imported: k%03d\n", i)
	}
	writes := 0
	count := func(send func() (*http.Response, error)) (*http.Response, error) {
		writes++
		return send()
	}
	if code, out := a.lictorWithHook(count, "kv", "import", "["+strings.Join(entries, ",")+"]"); code != 0 || out != imported.String() || writes != 2 {
		t.Errorf("exit code %d after %d writes:\n%s", code, writes, out)
	}
	if out := a.expect(1, "Failed writing data for key x/b:", "kv import", `[{"key":"x/a"}, {"key":"x/b","ttl":"never"}, {"key":"x/c"}]`); out != "Imported: x/a\n" {
		t.Errorf("the output is %q", out)
	}
	if out := a.expect(0, "", "kv get -keys x/"); out != "x/a\n" {
		t.Errorf("the keys are %q", out)
	}
	a.expect(1, "Imported: y/a\nError!", "kv import", `[{"key":"y/a"}, {"key":"y/line\nbreak"}, {"key":"y/c"}]`)
	a.expect(1, "not valid UTF-8", "kv import", "[{\"key\":\"caf\xe9\"}]")
	a.expect(0, "", "kv import -prefix=caf\xe9", `[{"key":"a","value":"MQ=="}, {"key":"b"}]`)
	a.expect(0, "1", "kv get caf\xe9/a")
}
