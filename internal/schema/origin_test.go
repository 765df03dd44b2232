package schema

import (
	"testing"

	"lictor/catalog"
	"lictor/catalog/timeline"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/txn"
	"lictor/kv"
)

func TestOnlyCommandsThatMayChangeHealthCarryTheTime(t *testing.T) {
	log, err := state.NewLocal(1, Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	if needsOrigin(log.DB(), &catalog.Register{}) {
		t.Error("a log entry has an origin before the health history is configured")
	}
	if _, err := log.Apply(t.Context(), &timeline.Configure{Settings: timeline.Settings{Enabled: true}}); err != nil {
		t.Fatal(err)
	}
	onKey := txn.Op{KV: new(txn.KVOp)}
	for cmd, want := range map[state.Command]bool{
		&catalog.Register{}: true, &session.Destroy{}: true, &txn.Apply{Ops: txn.Ops{onKey, {Check: new(txn.CheckOp)}}}: true,
		&kv.Put{}: false, &session.Lock{}: false, &txn.Apply{Ops: txn.Ops{onKey}}: false,
	} {
		if got := needsOrigin(log.DB(), cmd); got != want {
			t.Errorf("needsOrigin(%+v) = %t", cmd, got)
		}
	}
}
