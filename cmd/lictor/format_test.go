package main

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

// withoutFormat says, for each command whose output matters but that has no -format, why it needs none.
var withoutFormat = map[string][]string{
	"it prints only JSON":                   {"kv export", "snapshot decode", "watch"},
	"it passes on the output of others":     {"exec", "monitor"},
	"it prints one secret":                  {"cluster datacenter token", "cluster recovery-token", "keygen"},
	"it prints a file for another program":  {"cluster ca", "cluster prometheus", "connect envoy", "init archive", "init env"},
	"it only explains a Consul counterpart": {"snapshot agent"},
}

func TestEveryCommandThatShowsSomethingHasAFormat(t *testing.T) {
	exempt := map[string]bool{}
	for _, names := range withoutFormat {
		for _, name := range names {
			exempt[name] = true
		}
	}
	for _, row := range commands() {
		if row.New == nil || row.Confirms {
			continue
		}
		format := row.Flags().Lookup("format")
		if hasJSON := format != nil && strings.Contains(format.Usage, "json"); hasJSON == exempt[row.Name] {
			t.Errorf("%s needs either -format, from Console.ReportFlags, or a reason in withoutFormat", row.Name)
		}
		delete(exempt, row.Name)
	}
	for name := range exempt {
		t.Errorf("%s needs no entry in withoutFormat", name)
	}
}

// An example may fail for lack of its object. Whatever it prints must still be JSON.
func TestFormatJSONPrintsOnlyJSON(t *testing.T) {
	a := newTargetAgent(t)
	for _, line := range []string{
		"kv history-config enable app/", "kv put app/config 1", "kv put app/config 2", "kv put app/color red", "services register -name=web",
		"intention create web db", "config write entry.hcl", "maint -enable",
	} {
		if code, out := a.run(line); code != 0 {
			t.Fatalf("%s: exit %d: %s", line, code, out)
		}
	}
	for _, command := range clientCommands() {
		if command.Confirms || command.Flags().Lookup("format") == nil || command.Name == "top" { // its example is the live view
			continue
		}
		args := slices.Concat(strings.Fields(command.Name), []string{"-token=root", "-format=json"}, command.args)
		if code, out, stderr := a.lictor(args...); !json.Valid([]byte(out)) && (out != "" || code == 0) {
			t.Errorf("%s: exit %d:\n%s%s", command.Name, code, out, stderr)
		}
	}
	for line, want := range map[string]string{
		"members":                            `"Name":"n1"`,
		"members -status=failed":             `[]`,
		"catalog datacenters":                `["dc1"]`,
		"catalog nodes -service=missing":     `[]`,
		"catalog services":                   `"consul":[]`,
		"catalog services -node=missing":     `{}`,
		"catalog instances consul":           `"Checks":[`,
		"config list -kind=service-defaults": `"Name":"web"`,
		"config list -kind=mesh":             `[]`,
		"intention check web db":             `{"Allowed":true}`,
		"intention check api db":             `{"Allowed":false}`,
		"intention match db":                 `"SourceName":"web"`,
		"kv get app/color":                   `"Value":"cmVk"`,
		"kv get -keys app/":                  `["app/color","app/config"]`,
		"kv get -recurse missing/":           `[]`,
		"kv get -recurse -keys -detailed ap": `"Value":null`,
		"kv diff app/config":                 `"Value":"MQ=="`,
		"kv diff -recurse -keys app other":   `"Key":"app/color","Flags":0,"Value":null`,
		"maint":                              `"CheckID":"_node_maintenance"`,
		"operator autopilot get-config":      `"LastContactThreshold":"200ms"`,
		"operator raft list-peers":           `"Leader":true`,
		"troubleshoot leader":                `"Status":"ok"`,
		"troubleshoot service missing":       `"Status":"found"`,
	} {
		words := strings.Fields(line)
		row := slices.IndexFunc(clientCommands(), func(c clientCommand) bool { return strings.HasPrefix(line+" ", c.Name+" ") })
		name := strings.Fields(clientCommands()[row].Name)
		_, out, stderr := a.lictor(slices.Concat(name, []string{"-token=root", "-format=json"}, words[len(name):])...)
		if !json.Valid([]byte(out)) || !strings.Contains(strings.Join(strings.Fields(out), ""), want) {
			t.Errorf("%s: no %s in\n%s%s", line, want, out, stderr)
		}
	}
}
