package stream

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/mesh/ca"
	"lictor/internal/peering"
	"lictor/internal/state"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newPeering(t *testing.T) state.Log {
	log := must(state.NewLocal(1, slices.Concat(catalog.Tables(), ca.Tables(), peering.Tables(), peering.MeshTables())...))
	must(log.Apply(t.Context(), &peering.Establish{Peering: peering.Peering{ID: "id", Name: "far", PeerID: "remote"}, StreamSecret: "secret"}))
	return log
}

func connect(t *testing.T, log state.Log) *importer {
	return newImporter(log, must(log.Apply(t.Context(), &peering.Connect{ID: "id", StreamHash: peering.Hash("secret")})).(*peering.Peering))
}

func fullSync(instances int, edit func(*peering.Instance)) *update {
	u := &update{HasServices: true, Services: []string{"web"}, Synced: true}
	for n := range instances {
		i := &peering.Instance{Node: "n", Service: "web", ID: fmt.Sprint(n), Tags: []string{}}
		if edit != nil {
			edit(i)
		}
		u.Put = append(u.Put, must(i.MarshalMsg(nil)))
	}
	return u
}

func TestInvalidUpdatesWriteNothing(t *testing.T) {
	for want, u := range map[string]*update{
		"no NUL":               fullSync(1, func(i *peering.Instance) { i.Node = "a\x00b" }),
		"1 to 512 bytes":       fullSync(1, func(i *peering.Instance) { i.ID = "" }),
		"health status":        fullSync(1, func(i *peering.Instance) { i.Status = "fine" }),
		"port outside":         fullSync(1, func(i *peering.Instance) { i.Port = 70000 }),
		"exceeds":              fullSync(1, func(i *peering.Instance) { i.Tags = make([]string, peering.MaxInstanceSize) }),
		"not in the peer's":    fullSync(1, func(i *peering.Instance) { i.Service = "db" }),
		"duplicate":            fullSync(2, func(i *peering.Instance) { i.ID = "same" }),
		"invalid instance":     {Put: [][]byte{{0xdf, 0xff, 0xff, 0xff, 0xff}}},
		"HOST:PORT":            {Addresses: []string{"host"}},
		"invalid service name": {HasServices: true, Services: []string{""}},
		"10000 services":       {HasServices: true, Services: make([]string, maxServices+1)},
		"128 MiB":              fullSync(1, nil),
	} {
		log := newPeering(t)
		in := connect(t, log)
		in.bytes = maxBytes
		before := log.DB().Read().Version()
		if err := in.apply(t.Context(), u); err == nil || !strings.Contains(err.Error(), want) || log.DB().Read().Version() != before {
			t.Errorf("want %q and no write, got %v", want, err)
		}
	}
}

func TestResyncWritesOnlyDifferencesAndFencesTheOldStream(t *testing.T) {
	log := newPeering(t)
	old := connect(t, log)
	if err := old.apply(t.Context(), fullSync(3*deleteBatch, nil)); err != nil {
		t.Fatal(err)
	}
	index := catalog.WatchPeers(log.DB().Read())
	if err := connect(t, log).apply(t.Context(), fullSync(1, nil)); err != nil {
		t.Fatal(err)
	}
	if err := old.apply(t.Context(), fullSync(2, nil)); !errors.Is(err, peering.ErrSuperseded) {
		t.Errorf("old stream: %v", err)
	}
	if rows := slices.Collect(catalog.PeerEntries(log.DB().Read(), "far")); len(rows) != 1 || rows[0].Service.ModifyIndex != index {
		t.Errorf("want one untouched row, got %d", len(rows))
	}
}

func TestOversizedFrameIsRefused(t *testing.T) {
	local, remote := net.Pipe()
	defer local.Close()
	go remote.Write([]byte{0xff, 0xff, 0xff, 0xff})
	if err := readFrame(local, new(hello), maxHello, time.Minute); err == nil || !strings.Contains(err.Error(), "exceeds the limit") {
		t.Error(err)
	}
}

func TestUpdateCannotPutAndDeleteAnInstance(t *testing.T) {
	log := newPeering(t)
	in, u, key := connect(t, log), fullSync(1, nil), catalog.PeerEntryKey("web", "n", "0")
	if err := in.apply(t.Context(), u); err != nil {
		t.Fatal(err)
	}
	u.Delete = []string{key}
	if err := in.apply(t.Context(), u); err == nil || !strings.Contains(err.Error(), "duplicate") {
		t.Errorf("want a duplicate instance error, got %v", err)
	}
	if catalog.FindPeerEntry(log.DB().Read(), "far", key) == nil {
		t.Error("the instance was deleted")
	}
}
