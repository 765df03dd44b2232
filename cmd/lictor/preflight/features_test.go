package preflight

import "testing"

// With acl.enable_key_list_policy, even a token that can read everything may not list the keys.
func TestUnlistedKeysLeaveTheNoteToTheOperator(t *testing.T) {
	r := fixture(nil).open(t, "/v1/kv/").judge(Note{applies: ifKeys(1)})
	if r.Verdict != Manual || r.Err != nil {
		t.Errorf("got verdict %d with %v, want %d without an error", r.Verdict, r.Err, Manual)
	}
}
