package acl

import "testing"

// Tokens with one ID share cached results, so everything that changes a decision must change the ID.
func TestPolicySetIDCoversRulesAndDefaults(t *testing.T) {
	read, write := PolicySource{"a", `key_prefix "" { policy = "read" }`}, PolicySource{"b", `key "k" { policy = "write" }`}
	seen := map[string]bool{}
	for _, policies := range [][]PolicySource{nil, {read}, {write}, {read, write}} {
		for _, d := range []Defaults{{}, {AllowAll: true}, {KeyList: true}, {AllowAll: true, KeyList: true}} {
			id := PolicySetID(policies, d)
			if seen[id] {
				t.Errorf("%v with %+v has the ID of another policy set", policies, d)
			}
			seen[id] = true
		}
	}
	if PolicySetID([]PolicySource{read, write}, Defaults{}) != PolicySetID([]PolicySource{write, {"renamed", read.Rules}, read}, Defaults{}) {
		t.Error("the ID depends on policy names, order or duplicates")
	}
}
