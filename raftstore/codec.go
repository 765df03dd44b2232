package raftstore

import (
	"fmt"
	"reflect"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/state"
)

// A Codec converts between commands and log entries. Everything after the ID is MessagePack. The time and accessor, a state.Origin,
// are optional.
//
//	+--------+---------+ - - - + - - - - -+
//	| ID     | command | time  | accessor |
//	| 1 byte | map     | int   | string   |
//	+--------+---------+ - - - + - - - - -+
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

// Decode returns the command in a log entry and its type.
func (c *Codec) Decode(entry []byte) (*Command, state.Command, error) {
	return c.decode(entry, new(state.Origin))
}

func appendOrigin(entry []byte, o state.Origin) []byte {
	return msgp.AppendString(msgp.AppendInt64(entry, o.Time), o.Accessor)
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
		if origin.Time, rest, err = msgp.ReadInt64Bytes(rest); err == nil {
			origin.Accessor, _, err = msgp.ReadStringBytes(rest)
		}
	}
	if err != nil {
		return nil, nil, fmt.Errorf("decode %s from the log: %w", kind.Name, err)
	}
	return kind, cmd, nil
}
