package grpcapi

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"lictor/internal/consulwire"
	"lictor/internal/rpc"
)

type message = consulwire.Protobuf

// fields maps field numbers to their destinations: a *uint64, *int, *bool, *string or *[]string, or for a nested message its
// fields or a func(message) error.
type fields map[protowire.Number]any

// decode fills the destinations and skips unknown fields.
func decode(m message, into fields) error { return new(decoder).decode(m, into) }

// A decoder decodes one message with its nested messages.
type decoder struct {
	skipped bool // an unknown field had content
}

func (d *decoder) decode(m message, into fields) error {
	for len(m) > 0 {
		n, kind, size := protowire.ConsumeField(m)
		if size < 0 {
			return rpc.Errorf(rpc.Invalid, "failed to decode gRPC message: %v", protowire.ParseError(size))
		}
		_, _, tagSize := protowire.ConsumeTag(m)
		value := m[tagSize:size]
		m = m[size:]
		if into[n] == nil {
			d.skipped = d.skipped || string(value) != "\x00" // zero, or a length of zero
			continue
		}
		if err := d.decodeValue(n, kind, value, into[n]); err != nil {
			return err
		}
	}
	return nil
}

func (d *decoder) decodeValue(n protowire.Number, kind protowire.Type, value []byte, to any) error {
	switch kind {
	case protowire.VarintType:
		number, _ := protowire.ConsumeVarint(value)
		switch to := to.(type) {
		case *uint64:
			*to = number
			return nil
		case *int:
			*to = int(number)
			return nil
		case *bool:
			*to = number != 0
			return nil
		}
	case protowire.BytesType:
		content, _ := protowire.ConsumeBytes(value)
		switch to := to.(type) {
		case *string:
			*to = string(content)
			return nil
		case *[]string:
			*to = append(*to, string(content))
			return nil
		case fields:
			return d.decode(content, to)
		case func(message) error:
			return to(content)
		}
	}
	return rpc.Errorf(rpc.Invalid, "failed to decode gRPC message: field %d has unexpected wire type %d", n, kind)
}

// rawCodec passes encoded messages through gRPC unchanged.
type rawCodec struct{}

func (rawCodec) Name() string { return "proto" }

func (rawCodec) Marshal(v any) ([]byte, error) {
	m, ok := v.(message)
	if !ok {
		return nil, fmt.Errorf("cannot encode %T", v)
	}
	return m, nil
}

func (rawCodec) Unmarshal(data []byte, v any) error {
	m, ok := v.(*message)
	if !ok {
		return fmt.Errorf("cannot decode into %T", v)
	}
	*m = data
	return nil
}
