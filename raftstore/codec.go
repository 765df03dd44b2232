package raftstore

import (
	"fmt"
	"reflect"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/state"
)

// A Codec converts between commands and log entries. Everything after the ID is MessagePack. The fields after the command
// are a state.Origin. It is optional, and so are its author and note.
//
//	+--------+---------+ - - - + - - - - -+ - - - -+ - - - -+
//	| ID     | command | time  | accessor | author | note   |
//	| 1 byte | map     | int   | string   | string | string |
//	+--------+---------+ - - - + - - - - -+ - - - -+ - - - -+
type Codec struct {
	byID   [256]*Command
	byType map[reflect.Type]byte
}

// NewCodec returns a codec for the given commands.
func NewCodec(commands []Command) *Codec {
	c := &Codec{byType: map[reflect.Type]byte{}}
	for i, cmd := range commands {
		c.byID[cmd.ID] = &commands[i]
		c.byType[reflect.TypeOf(cmd.New())] = cmd.ID
	}
	return c
}

// Encode returns the log entry of a command.
func (c *Codec) Encode(cmd state.Command) ([]byte, error) {
	id, ok := c.byType[reflect.TypeOf(cmd)]
	if !ok {
		return nil, fmt.Errorf("command %T is not registered in the schema", cmd)
	}
	size := 256
	if s, ok := cmd.(interface{ Msgsize() int }); ok {
		size = 1 + s.Msgsize()
	}
	return cmd.MarshalMsg(append(make([]byte, 0, size), id))
}

// Decode returns the command in a log entry and its type. The entry must not change afterwards: see state.Borrower.
func (c *Codec) Decode(entry []byte) (*Command, state.Command, error) {
	return c.decode(entry, new(state.Origin))
}

func appendOrigin(entry []byte, o state.Origin) []byte {
	entry = msgp.AppendString(msgp.AppendInt64(entry, o.Time), o.Accessor)
	if o.Author == "" && o.Note == "" {
		return entry
	}
	return msgp.AppendString(msgp.AppendString(entry, o.Author), o.Note)
}

func readOrigin(b []byte, o *state.Origin) (err error) {
	if o.Time, b, err = msgp.ReadInt64Bytes(b); err != nil {
		return err
	}
	if o.Accessor, b, err = msgp.ReadStringBytes(b); err != nil || len(b) == 0 {
		return err
	}
	if o.Author, b, err = msgp.ReadStringBytes(b); err != nil {
		return err
	}
	o.Note, _, err = msgp.ReadStringBytes(b)
	return err
}

// decode is like Decode, and also fills in origin if the entry has one.
func (c *Codec) decode(entry []byte, origin *state.Origin) (*Command, state.Command, error) {
	if len(entry) == 0 || c.byID[entry[0]] == nil {
		return nil, nil, fmt.Errorf("unknown command in the log: %.1x; a newer server wrote it", entry)
	}
	kind := c.byID[entry[0]]
	cmd := kind.New()
	rest, err := cmd.UnmarshalMsg(entry[1:])
	if err == nil && len(rest) > 0 {
		err = readOrigin(rest, origin)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("decode %s from the log: %w", kind.Name, err)
	}
	if b, ok := cmd.(state.Borrower); ok {
		b.Detach(cap(entry))
	}
	return kind, cmd, nil
}
