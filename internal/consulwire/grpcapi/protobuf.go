package grpcapi

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"lictor/catalog"
	"lictor/internal/rpc"
)

// A message is an encoded protobuf message. Its methods append a field and omit zero scalars.
type message []byte

func (m message) uint(n protowire.Number, v uint64) message {
	if v == 0 {
		return m
	}
	return protowire.AppendVarint(protowire.AppendTag(m, n, protowire.VarintType), v)
}

func (m message) int(n protowire.Number, v int) message { return m.uint(n, uint64(v)) }

func (m message) bool(n protowire.Number, v bool) message { return m.uint(n, protowire.EncodeBool(v)) }

func (m message) string(n protowire.Number, v string) message {
	if v == "" {
		return m
	}
	return m.strings(n, []string{v})
}

// strings replaces invalid UTF-8, for which the client would reject the whole message.
func (m message) strings(n protowire.Number, values []string) message {
	for _, v := range values {
		m = protowire.AppendString(protowire.AppendTag(m, n, protowire.BytesType), strings.ToValidUTF8(v, "\uFFFD"))
	}
	return m
}

// nested appends v even if it is empty.
func (m message) nested(n protowire.Number, v message) message {
	return protowire.AppendBytes(protowire.AppendTag(m, n, protowire.BytesType), v)
}

func (m message) stringMap(n protowire.Number, values map[string]string) message {
	for k, v := range values {
		m = m.nested(n, message{}.strings(1, []string{k}).strings(2, []string{v}))
	}
	return m
}

func (m message) duration(n protowire.Number, v catalog.Duration) message {
	d := time.Duration(v)
	return m.nested(n, message{}.uint(1, uint64(d/time.Second)).uint(2, uint64(d%time.Second)))
}

// object appends a google.protobuf.Struct. Converting through JSON gives each Go type the value that the HTTP API shows.
func (m message) object(n protowire.Number, v map[string]any) (message, error) {
	if len(v) == 0 {
		return m, nil
	}
	text, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	var plain map[string]any
	if err := json.Unmarshal(text, &plain); err != nil {
		return nil, err
	}
	s, err := structpb.NewStruct(plain)
	if err != nil {
		return nil, err
	}
	encoded, err := proto.Marshal(s)
	return m.nested(n, encoded), err
}

// fields maps field numbers to their destinations: a *uint64, *int, *bool, *string or *[]string, or for a nested message its
// fields or a func(message) error.
type fields map[protowire.Number]any

// decode fills the destinations and skips unknown fields.
func (m message) decode(into fields) error { return new(decoder).decode(m, into) }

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
