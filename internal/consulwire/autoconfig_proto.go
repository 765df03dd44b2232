package consulwire

import (
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// A protoMessage is an encoded protobuf message. Its methods append a field and omit zero scalars.
type protoMessage []byte

func (m protoMessage) message(field protowire.Number, v protoMessage) protoMessage {
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), v)
}

func (m protoMessage) text(field protowire.Number, values ...string) protoMessage {
	for _, v := range values {
		if v != "" {
			m = m.message(field, protoMessage(v))
		}
	}
	return m
}

func (m protoMessage) number(field protowire.Number, v uint64) protoMessage {
	if v == 0 {
		return m
	}
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), v)
}

func (m protoMessage) flag(field protowire.Number, v bool) protoMessage {
	return m.number(field, protowire.EncodeBool(v))
}

func (m protoMessage) timestamp(field protowire.Number, t time.Time) protoMessage {
	return m.message(field, protoMessage{}.number(1, uint64(t.Unix())).number(2, uint64(t.Nanosecond())))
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
