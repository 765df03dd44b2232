package kv

import (
	"math"
	"reflect"
	"testing"
)

func TestPackingKeepsEveryField(t *testing.T) {
	full := Entry{LockIndex: 3, Key: "k", Flags: math.MaxUint64, Value: []byte("v"), Session: "session", TTL: "10s", CreateIndex: 1 << 40, ModifyIndex: 1 << 41}
	for field, value := range reflect.ValueOf(full).Fields() {
		if value.IsZero() {
			t.Errorf("set %s in this test", field.Name)
		}
	}
	for _, e := range []Entry{full, {Key: "k"}, {Key: "k", TTL: "1s"}, {Key: "k", Session: "s"}} {
		fields, payload := entryPacking.Pack(nil, &e)
		got := full // Scan reuses its row
		entryPacking.Unpack(&got, e.Key, fields, payload)
		if !reflect.DeepEqual(got, e) {
			t.Errorf("got %+v, want %+v", got, e)
		}
	}
}
