package federationstate

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

func storedGateway(address string) *catalog.Entry {
	return &catalog.Entry{Node: &catalog.Node{Node: "n"}, Checks: []*catalog.Check{{CheckID: "c", Status: catalog.Passing}},
		Service: &catalog.Instance{Kind: catalog.MeshGatewayKind, Address: address, Meta: map[string]string{ExposeMeta: "1"}, ModifyIndex: 7}}
}

func newTableLog(t *testing.T, changes ...*Change) *state.Local {
	t.Helper()
	log, err := state.NewLocal(1, Table)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range changes {
		if _, err := log.Apply(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	return log
}

func TestChangeSetsIndexes(t *testing.T) {
	log := newTableLog(t, &Change{Upserts: []*State{{Datacenter: "dc1"}, {Datacenter: "dc2"}, {Datacenter: "dc3"}}})
	_, created := All(log.DB().Read())
	change := &Change{Upserts: []*State{{Datacenter: "DC1"}, {Datacenter: "dc2", PrimaryModifyIndex: 900}}, Deletes: []string{"dc3", "unknown"}}
	if _, err := log.Apply(t.Context(), change); err != nil {
		t.Fatal(err)
	}
	got, modified := All(log.DB().Read())
	want := []*State{
		{Datacenter: "DC1", CreateIndex: created, ModifyIndex: modified, PrimaryModifyIndex: modified},
		{Datacenter: "dc2", CreateIndex: created, ModifyIndex: modified, PrimaryModifyIndex: 900},
	}
	if modified <= created || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v at index %d, want %+v", got, modified, want)
	}
}

func TestTableIsBounded(t *testing.T) {
	full := new(Change)
	for i := range MaxDatacenters {
		full.Upserts = append(full.Upserts, &State{Datacenter: fmt.Sprint("dc", i)})
	}
	log := newTableLog(t, full, &Change{Upserts: full.Upserts[:1]})
	more := &Change{Upserts: []*State{{Datacenter: "more"}}}
	if _, err := log.Apply(t.Context(), more); rpc.CodeOf(err) != rpc.Invalid || Stored(log.DB().Read(), "more") != nil {
		t.Errorf("a full table accepted another datacenter: %v", err)
	}
	more.Deletes = []string{"dc0"}
	if _, err := log.Apply(t.Context(), more); err != nil {
		t.Errorf("a full table refused a replacement: %v", err)
	}
}

func TestStateValidation(t *testing.T) {
	gateway := storedGateway("192.0.2.1")
	if err := (&State{Datacenter: "dc_1-a", MeshGateways: slices.Repeat([]*catalog.Entry{gateway}, MaxGateways)}).Validate(); err != nil {
		t.Error(err)
	}
	for name, s := range map[string]*State{
		"nil":           nil,
		"no datacenter": {},
		"dot":           {Datacenter: "a.b"},
		"long name":     {Datacenter: strings.Repeat("a", 65)},
		"nil row":       {Datacenter: "dc1", MeshGateways: []*catalog.Entry{nil}},
		"no service":    {Datacenter: "dc1", MeshGateways: []*catalog.Entry{{Node: gateway.Node}}},
		"nil check":     {Datacenter: "dc1", MeshGateways: []*catalog.Entry{{Node: gateway.Node, Service: gateway.Service, Checks: []*catalog.Check{nil}}}},
		"too many":      {Datacenter: "dc1", MeshGateways: slices.Repeat([]*catalog.Entry{gateway}, MaxGateways+1)},
		"too large":     {Datacenter: "dc1", MeshGateways: []*catalog.Entry{storedGateway(strings.Repeat("a", MaxStateBytes))}},
	} {
		if err := s.Validate(); rpc.CodeOf(err) != rpc.Invalid {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestStatesSurviveSnapshot(t *testing.T) {
	log := newTableLog(t, &Change{Upserts: []*State{
		{Datacenter: "dc1", MeshGateways: []*catalog.Entry{storedGateway("192.0.2.1")}, UpdatedAt: time.Unix(1700000000, 5).UTC()},
		{Datacenter: "dc2", UpdatedAt: time.Unix(1700000001, 0).UTC()},
	}})
	var saved bytes.Buffer
	if _, err := log.DB().Snapshot().WriteTo(&saved); err != nil {
		t.Fatal(err)
	}
	restored := newTableLog(t).DB()
	if err := restored.Restore(&saved); err != nil {
		t.Fatal(err)
	}
	want, wantIndex := All(log.DB().Read())
	if got, index := All(restored.Read()); len(got) != 2 || index != wantIndex || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v at index %d, want %+v at %d", got, index, want, wantIndex)
	}
}
