package consulwire

import (
	"bufio"
	"reflect"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"lictor/internal/foundation/msgpackcheck"
)

// Limits on the shape of a message. Elements are limited because an element of one byte may decode into a whole struct.
const (
	maxDepth    = 64
	maxElements = 1 << 18
)

// handle selects Consul's MessagePack dialect: structs are flat maps keyed by field name, bytes are strings, and times use
// Time.MarshalBinary. JSON tags are ignored.
var handle = newHandle(false)

// CanonicalHandle also sorts the keys of maps, so that equal values have equal encodings.
var CanonicalHandle = newHandle(true)

func newHandle(canonical bool) *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{}
	h.Canonical = canonical
	h.TypeInfos = codec.NewTypeInfos([]string{"codec"})
	h.TimeNotBuiltin = true
	h.RawToString = true
	h.MapType = reflect.TypeFor[map[string]any]()
	return h
}

// Encode returns the concatenated encodings of values.
func Encode(values ...any) ([]byte, error) {
	var data []byte
	encoder := codec.NewEncoderBytes(&data, handle)
	for _, v := range values {
		if err := encoder.Encode(v); err != nil {
			return nil, err
		}
	}
	return data, nil
}

// Decode reads consecutive values from data. It skips unknown fields. It first checks nesting and claimed lengths, so packed
// values must be decoded with it too.
func Decode(data []byte, values ...any) error {
	return decode(data, msgpackcheck.Limits{Depth: maxDepth, Elements: maxElements}, values)
}

// DecodeReply is Decode for a server's reply, which may list a whole catalog.
func DecodeReply(data []byte, values ...any) error {
	return decode(data, msgpackcheck.Limits{Depth: maxDepth}, values)
}

// SplitValues returns the consecutive values in packed data.
func SplitValues(data []byte) (values []codec.Raw, err error) {
	for len(data) > 0 {
		rest, err := msgpackcheck.First(data)
		if err != nil {
			return nil, err
		}
		values, data = append(values, data[:len(data)-len(rest)]), rest
	}
	return values, nil
}

func decode(data []byte, limits msgpackcheck.Limits, values []any) error {
	if err := msgpackcheck.All(data, limits); err != nil {
		return err
	}
	decoder := codec.NewDecoderBytes(data, handle)
	for _, v := range values {
		if err := decoder.Decode(v); err != nil {
			return err
		}
	}
	return nil
}

// ReadValue returns the bytes of the next value in r, at most limit, for Decode. It allocates only as data arrives.
func ReadValue(r *bufio.Reader, limit int) ([]byte, error) { return msgpackcheck.Read(r, limit) }
