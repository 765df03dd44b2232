package consulwire

import (
	"encoding/json"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"lictor/catalog"
)

// A Protobuf is an encoded protobuf message. Its methods append a field and omit zero scalars.
type Protobuf []byte

// Uint appends an unsigned integer.
func (m Protobuf) Uint(n protowire.Number, v uint64) Protobuf {
	if v == 0 {
		return m
	}
	return protowire.AppendVarint(protowire.AppendTag(m, n, protowire.VarintType), v)
}

// Int appends a signed integer, without zigzag encoding.
func (m Protobuf) Int(n protowire.Number, v int) Protobuf { return m.Uint(n, uint64(v)) }

// Bool appends a boolean.
func (m Protobuf) Bool(n protowire.Number, v bool) Protobuf {
	return m.Uint(n, protowire.EncodeBool(v))
}

// String appends the values that are not empty.
func (m Protobuf) String(n protowire.Number, values ...string) Protobuf {
	for _, v := range values {
		if v != "" {
			m = m.Strings(n, []string{v})
		}
	}
	return m
}

// Strings appends all values. It replaces invalid UTF-8, for which the client would reject the whole message.
func (m Protobuf) Strings(n protowire.Number, values []string) Protobuf {
	for _, v := range values {
		m = protowire.AppendString(protowire.AppendTag(m, n, protowire.BytesType), strings.ToValidUTF8(v, "\uFFFD"))
	}
	return m
}

// Nested appends v even if it is empty.
func (m Protobuf) Nested(n protowire.Number, v Protobuf) Protobuf {
	return protowire.AppendBytes(protowire.AppendTag(m, n, protowire.BytesType), v)
}

// StringMap appends a map<string, string>.
func (m Protobuf) StringMap(n protowire.Number, values map[string]string) Protobuf {
	for k, v := range values {
		m = m.Nested(n, Protobuf{}.Strings(1, []string{k}).Strings(2, []string{v}))
	}
	return m
}

// Duration appends a google.protobuf.Duration.
func (m Protobuf) Duration(n protowire.Number, v catalog.Duration) Protobuf {
	d := time.Duration(v)
	return m.Nested(n, Protobuf{}.Uint(1, uint64(d/time.Second)).Uint(2, uint64(d%time.Second)))
}

// Object appends a google.protobuf.Struct. Converting through JSON gives each Go type the value that the HTTP API shows.
func (m Protobuf) Object(n protowire.Number, v map[string]any) (Protobuf, error) {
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
	return m.Nested(n, encoded), err
}

func (m Protobuf) timestamp(field protowire.Number, t time.Time) Protobuf {
	return m.Nested(field, Protobuf{}.Uint(1, uint64(t.Unix())).Uint(2, uint64(t.Nanosecond())))
}

// readProtoStrings decodes the listed string fields and skips all others.
func readProtoStrings(data []byte, into map[protowire.Number]*string) error {
	for len(data) > 0 {
		field, kind, size := protowire.ConsumeField(data)
		if size < 0 {
			return protowire.ParseError(size)
		}
		if target := into[field]; target != nil && kind == protowire.BytesType {
			_, _, tagSize := protowire.ConsumeTag(data)
			*target, _ = protowire.ConsumeString(data[tagSize:])
		}
		data = data[size:]
	}
	return nil
}
