package grpcapi

import (
	"context"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/view/rowset"
)

// Field numbers of an event.
const (
	eventIndex         = 1
	eventEndOfSnapshot = 2
	eventNewSnapshot   = 3
	eventBatch         = 4
	eventHealth        = 10
)

// maxBatchSize stays below the 4 MiB that a gRPC client accepts by default.
const maxBatchSize = 1 << 20

// chunkLength limits the encoded instances that wait to be sent.
const chunkLength = 512

// An eventWriter turns successive versions of a health result into events. It has no queue: a slow subscriber gets the
// difference between the version it has and the latest one.
type eventWriter struct {
	send    func(message) error
	peer    string
	ctx     context.Context // of the stream
	origin  rpc.Origin      // whose turns the encoding takes
	resumed bool            // the client holds instances from an earlier stream

	rows  *rowset.Set // the client's version; nil before the snapshot
	index uint64
}

// An update registers or deregisters one instance in the client's view.
type update struct {
	entry      *catalog.Entry
	deregister bool
}

func (u update) encode() (message, error) {
	e := u.entry
	if u.deregister {
		e = &catalog.Entry{Node: &catalog.Node{Node: e.Node.Node}, Service: e.Service}
	}
	entry, err := encodeEntry(e)
	return message{}.Bool(1, u.deregister).Nested(2, entry), err
}

func (w *eventWriter) write(rows *rowset.Set, index uint64) error {
	if w.rows == nil {
		w.rows, w.index = rows, index
		return w.writeSnapshot()
	}
	updates := w.diff(rows)
	if w.rows = rows; len(updates) == 0 {
		return nil
	}
	// An ACL change alters the rows but not their index, and the client's blocking queries only wake for a higher one.
	return w.writeUpdates(updates, max(index, w.index+1))
}

// entry returns nil if there is no row or if it belongs to another peer.
func (w *eventWriter) entry(row *rowset.Row) *catalog.Entry {
	if row != nil {
		if e := row.Value.(*catalog.Entry); strings.EqualFold(e.Service.PeerName, w.peer) {
			return e
		}
	}
	return nil
}

func (w *eventWriter) writeSnapshot() error {
	if w.resumed {
		if err := w.send(message{}.Bool(eventNewSnapshot, true)); err != nil {
			return err
		}
	}
	var chunk []update
	for row := range w.rows.All() {
		if e := w.entry(row); e != nil {
			chunk = append(chunk, update{entry: e})
		}
		if len(chunk) == chunkLength {
			if err := w.writeEach(chunk); err != nil {
				return err
			}
			chunk = chunk[:0]
		}
	}
	if err := w.writeEach(chunk); err != nil {
		return err
	}
	return w.send(message{}.Uint(eventIndex, w.index).Bool(eventEndOfSnapshot, true))
}

// writeEach sends each update of a snapshot as an event of its own.
func (w *eventWriter) writeEach(updates []update) error {
	return w.encodeEach(updates, func(encoded message) error { return w.send(encodeEvent(w.index, encoded)) })
}

// encodeEach encodes chunks of updates in the fair queue. It calls use between turns, so a slow subscriber holds no seat.
func (w *eventWriter) encodeEach(updates []update, use func(message) error) error {
	for chunk := range slices.Chunk(updates, chunkLength) {
		encoded := make([]message, len(chunk))
		err := w.origin.Do(w.ctx, func(work *fairqueue.Work) (err error) {
			work.Count(len(chunk) * fairqueue.RowCost)
			for i := 0; i < len(chunk) && err == nil; i++ {
				encoded[i], err = chunk[i].encode()
				work.Count(max(0, len(encoded[i])-fairqueue.RowCost))
			}
			return err
		})
		for i := 0; i < len(chunk) && err == nil; i++ {
			err = use(encoded[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// diff puts registrations before deregistrations, so that a split batch never empties the client's view midway. The
// exception is an instance that changed its row key or the case of its name: its old version must go first.
func (w *eventWriter) diff(rows *rowset.Set) []update {
	var replaced, registered, removed []update
	var gone []*catalog.Entry
	present := map[[2]string]bool{}
	for change := range rows.Diff(w.rows) {
		old, now := w.entry(change.Old), w.entry(change.New)
		if now != nil {
			registered = append(registered, update{entry: now})
			present[foldedID(now)] = true
		}
		if old != nil && (now == nil || old.Node.Node != now.Node.Node || old.Service.ID != now.Service.ID) {
			gone = append(gone, old)
		}
	}
	for _, e := range gone {
		if u := (update{entry: e, deregister: true}); present[foldedID(e)] {
			replaced = append(replaced, u)
		} else {
			removed = append(removed, u)
		}
	}
	return slices.Concat(replaced, registered, removed)
}

func foldedID(e *catalog.Entry) [2]string {
	return [2]string{strings.ToLower(e.Node.Node), strings.ToLower(e.Service.ID)}
}

// writeUpdates sends one change. If it takes several messages, only the last has the new index: a blocking query that
// woke on an earlier one would miss the rest.
func (w *eventWriter) writeUpdates(updates []update, index uint64) error {
	var batch []message
	size := 0
	err := w.encodeEach(updates, func(encoded message) error {
		if size += len(encoded); size > maxBatchSize && len(batch) > 0 {
			if err := w.send(encodeEvent(w.index, batch...)); err != nil {
				return err
			}
			batch, size = nil, len(encoded)
		}
		batch = append(batch, encoded)
		return nil
	})
	if err != nil {
		return err
	}
	w.index = index
	return w.send(encodeEvent(index, batch...))
}

func encodeEvent(index uint64, updates ...message) message {
	event := message{}.Uint(eventIndex, index)
	if len(updates) == 1 {
		return event.Nested(eventHealth, updates[0])
	}
	var batch message
	for _, u := range updates {
		batch = batch.Nested(1, encodeEvent(index, u))
	}
	return event.Nested(eventBatch, batch)
}
