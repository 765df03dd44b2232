package raftstore

import (
	"fmt"
	"reflect"

	"lictor/internal/state"
)

// A Codec turns commands into log entries and back: one byte of id, then the command in MessagePack.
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
	if len(entry) == 0 || c.byID[entry[0]] == nil {
		return nil, nil, fmt.Errorf("unknown command in the log: %.1x; a newer server wrote it", entry)
	}
	kind := c.byID[entry[0]]
	cmd := kind.New()
	if _, err := cmd.UnmarshalMsg(entry[1:]); err != nil {
		return nil, nil, fmt.Errorf("decode %s from the log: %w", kind.Name, err)
	}
	return kind, cmd, nil
}
