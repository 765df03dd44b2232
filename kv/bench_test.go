package kv_test

import (
	"fmt"
	"testing"

	"lictor/internal/acl"
	"lictor/kv"
)

// BenchmarkFolder lists the top level of a store with 10,000 keys and as many tombstones, as the web UI does.
func BenchmarkFolder(b *testing.B) {
	db := newLog(b).DB()
	tx := db.Write(1)
	for i := range 10_000 {
		for _, folder := range []string{"config", "deleted"} {
			kv.Set(tx, &kv.Entry{Key: fmt.Sprintf("%s/app%d/setting%d", folder, i/50, i), Value: make([]byte, 200)})
		}
	}
	kv.RemoveTree(tx, "deleted/")
	tx.Commit()
	az := acl.NewPolicySet([]acl.PolicySource{{Rules: `key_prefix "" { policy = "read" }`}}, acl.Defaults{})
	b.ReportAllocs()
	for b.Loop() {
		list, _, err := new(kv.Service).Keys(db.Read(), &acl.TokenAuthorizer{PolicySet: az}, &kv.Keys{Separator: "/"})
		if err != nil || len(list.Keys) != 1 {
			b.Fatal(list, err)
		}
	}
}
