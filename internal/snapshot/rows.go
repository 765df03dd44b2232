package snapshot

import (
	"errors"
	"fmt"
	"io"

	"github.com/tinylib/msgp/msgp"
)

// ReadRows visits the MessagePack rows of a state file in the format of package state. It accepts any table and format
// version, so that the CLI can read the snapshots of newer servers. Callers first rule out Consul's format.
func ReadRows(state io.Reader, visit func(table string, row []byte) error) error {
	in := msgp.NewReader(state)
	if magic, err := in.ReadString(); err != nil || magic != "lictor-state" {
		return errors.New("not a Lictor or Consul snapshot")
	}
	if err := in.Skip(); err != nil { // format version
		return err
	}
	for {
		table, err := in.ReadString()
		if err != nil || table == "" {
			return err
		}
		var row msgp.Raw
		if err = row.DecodeMsg(in); err == nil {
			err = visit(table, row)
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", table, err)
		}
	}
}
