package stream

import (
	"bytes"
	"maps"
	"net"
	"slices"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/peering"
)

// A bufferConn reads what was written to it.
type bufferConn struct {
	net.Conn
	data *bytes.Buffer
}

func (c bufferConn) Read(p []byte) (int, error)  { return c.data.Read(p) }
func (c bufferConn) Write(p []byte) (int, error) { return c.data.Write(p) }

// Whatever a peer sends, a refused update writes nothing, and the limits count exactly the stored instances.
func FuzzFrames(f *testing.F) {
	detailed := fullSync(1, func(i *peering.Instance) {
		i.Status, i.Meta, i.Weights, i.Ports = catalog.Warning, map[string]string{"a": "b"}, new(catalog.Weights), []catalog.NamedPort{{Port: 80}}
	})
	for _, last := range []*update{detailed, {HasServices: true}, {Delete: []string{catalog.PeerEntryKey("web", "n", "0")}, Addresses: []string{"host:1"}}} {
		conn := bufferConn{data: new(bytes.Buffer)}
		for _, message := range []any{&hello{Operation: opStream}, fullSync(2, nil), last} {
			if err := writeFrame(conn, message); err != nil {
				f.Fatal(err)
			}
		}
		f.Add(conn.data.Bytes())
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		conn := bufferConn{data: bytes.NewBuffer(data)}
		if readFrame(conn, new(hello), maxHello, time.Hour) != nil {
			return
		}
		log := newPeering(t)
		in := connect(t, log)
		for u := new(update); readFrame(conn, u, maxUpdate, time.Hour) == nil; u = new(update) {
			before := log.DB().Read().Version()
			if err := in.apply(t.Context(), u); err != nil {
				if log.DB().Read().Version() != before {
					t.Errorf("a refused update was written: %v", err)
				}
				return
			}
			counted, stored := slices.Sorted(maps.Keys(in.rows)), slices.Sorted(maps.Keys(newImporter(log, in.peer).rows))
			if !slices.Equal(counted, stored) {
				t.Fatalf("counted %q, stored %q", counted, stored)
			}
		}
	})
}
