package txn_test

import (
	"strings"
	"testing"

	"lictor/internal/acl"
	"lictor/internal/quota"
)

func TestTransactionCannotAddTombstonesBeyondAQuota(t *testing.T) {
	s := newService(t)
	var refusal error
	s.Refused = func(err error) { refusal = err }
	tx := s.Log.DB().Write(s.Log.DB().Applied())
	quota.Keys.Accounts.Insert(tx, &quota.Account{Quota: "q", Tombstones: 128 << 20})
	tx.Commit()
	setAndDelete := func(key string) string {
		errors, _ := do(t, s, acl.AllowAll(), parse(t, `[{"KV": {"Verb": "set", "Key": "`+key+`"}}, {"KV": {"Verb": "delete", "Key": "`+key+`"}}]`))
		return errors
	}
	if errors := setAndDelete("new"); !strings.Contains(errors, "tombstones") || !quota.IsSizeRefusal(refusal) {
		t.Errorf("a new key got %q, and the refusal was %v", errors, refusal)
	}
	if errors := setAndDelete("k"); errors != "" {
		t.Errorf("an existing key got %q", errors)
	}
}
