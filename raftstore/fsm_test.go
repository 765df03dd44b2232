package raftstore

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
	"lictor/kv"
)

type panickingPut struct{ kv.Put }

func (p *panickingPut) Apply(tx *state.Tx) (any, error) {
	result, err := p.Put.Apply(tx)
	if p.Key == "bad" {
		panic("a bug")
	}
	return result, err
}

func TestPanicInBatchWithConfigurationEntry(t *testing.T) {
	db, err := state.Open(NewSchema(nil).Tables...)
	if err != nil {
		t.Fatal(err)
	}
	f := &fsm{db: db, schema: NewSchema(nil), codec: NewCodec(NewSchema(nil).Commands), log: slog.New(slog.DiscardHandler), timers: newTimers(NewSchema(nil), nil)}
	f.codec.byID[1] = &Command{ID: 1, Name: "kvs", New: func() state.Command { return new(panickingPut) }}
	entry := func(index uint64, key string) *raft.Log {
		data, err := f.codec.Encode(&kv.Put{Key: key, Value: []byte("v")})
		if err != nil {
			t.Fatal(err)
		}
		return &raft.Log{Index: index, Data: data}
	}
	members := &raft.Log{Index: 2, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(twoServers)}
	results := f.ApplyBatch([]*raft.Log{entry(1, "before"), members, entry(3, "bad"), entry(4, "after")})
	if results[0].(applyResult).err != nil || results[1] != nil || results[2].(applyResult).err == nil || results[3].(applyResult).err != nil {
		t.Errorf("results: %v", results)
	}
	if f.panics != 1 {
		t.Errorf("counted %d panics, want 1", f.panics)
	}
	var keys string
	for e := range kv.Entries.All(db.Read()) {
		keys += e.Key + " "
	}
	if keys != "after before " {
		t.Errorf("stored keys: %s", keys)
	}
}

func TestCheckpointSplitsItsBatch(t *testing.T) {
	schema := NewSchema(nil)
	db, err := state.Open(schema.Tables...)
	if err != nil {
		t.Fatal(err)
	}
	f := &fsm{db: db, schema: schema, codec: NewCodec(schema.Commands), timers: newTimers(schema, nil), checkpoints: new(checkpoints)}
	var batch []*raft.Log
	for i, cmd := range []state.Command{&kv.Put{Key: "before"}, &Begin{Leader: checkpointMarker}, &kv.Put{Key: "after"}} {
		data, err := f.codec.Encode(cmd)
		if err != nil {
			t.Fatal(err)
		}
		batch = append(batch, &raft.Log{Index: uint64(i + 1), Data: data})
	}
	f.ApplyBatch(batch)
	var captured strings.Builder
	if _, err := f.checkpoints.claim(2).State.WriteTo(&captured); err != nil {
		t.Fatal(err)
	}
	if got := captured.String(); !strings.Contains(got, "before") || strings.Contains(got, "after") {
		t.Errorf("the checkpoint holds %q", got)
	}
	if f.checkpoints.claim(2) != nil {
		t.Error("the checkpoint was retained after it was claimed")
	}
}

type isolatedPut struct{ kv.Put }

func (*isolatedPut) Isolated() {}

func TestIsolatedCommandIsDecodedOnce(t *testing.T) {
	schema := NewSchema(nil)
	db, err := state.Open(schema.Tables...)
	if err != nil {
		t.Fatal(err)
	}
	f := &fsm{db: db, schema: schema, codec: NewCodec(schema.Commands), timers: newTimers(schema, nil)}
	decoded := 0
	f.codec.byID[1] = &Command{ID: 1, Name: "kvs", New: func() state.Command {
		decoded++
		return new(isolatedPut)
	}}
	data, err := f.codec.Encode(&kv.Put{Key: "a"})
	if err != nil {
		t.Fatal(err)
	}
	if result := f.Apply(&raft.Log{Index: 1, Data: data}).(applyResult); result.value != true || decoded != 1 {
		t.Errorf("got %v after decoding %d times", result, decoded)
	}
}
