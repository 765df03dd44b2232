package state

import (
	"bufio"
	"fmt"
	"io"
	"reflect"

	"github.com/tinylib/msgp/msgp"
)

// An encoder writes a snapshot row by row. After the first error it writes nothing, and finish returns that error.
type encoder struct {
	w        *bufio.Writer
	written  int64
	err      error
	buf, raw []byte
}

func newEncoder(w io.Writer) *encoder {
	e := &encoder{w: bufio.NewWriterSize(w, 256<<10)}
	e.write(msgp.AppendUint(msgp.AppendString(nil, snapshotMagic), snapshotVersion))
	return e
}

func (e *encoder) write(b []byte) {
	if e.err == nil {
		var n int
		n, e.err = e.w.Write(b)
		e.written += int64(n)
	}
}

// A rowWriter writes one row of a table and reports whether the encoder is still free of errors.
type rowWriter func(row any) bool

func (e *encoder) table(t AnyTable) rowWriter {
	sortMaps := hasMaps(reflect.TypeOf(t.newRow()), map[reflect.Type]bool{})
	return func(row any) bool {
		var err error
		e.buf = msgp.AppendString(e.buf[:0], t.Name())
		if !sortMaps {
			e.buf, err = row.(Row).MarshalMsg(e.buf)
		} else if e.raw, err = row.(Row).MarshalMsg(e.raw[:0]); err == nil {
			e.buf, _, err = appendSorted(e.buf, e.raw)
		}
		if err != nil && e.err == nil {
			e.err = fmt.Errorf("encode a row of %s: %w", t.Name(), err)
		}
		e.write(e.buf)
		return e.err == nil
	}
}

// finish writes the rows of s and the end marker, and returns the total size in bytes.
func (e *encoder) finish(s *Snapshot) (int64, error) {
	for _, t := range s.db.tables {
		t.walk(s.roots[s.db.slots[t.tableID()]], e.table(t))
	}
	if e.write(msgp.AppendString(nil, "")); e.err != nil {
		return e.written, e.err
	}
	return e.written, e.w.Flush()
}
