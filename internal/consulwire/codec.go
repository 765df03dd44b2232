package consulwire

import (
	"bufio"
	"reflect"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"lictor/internal/msgpackcheck"
)

// Limits on the shape of a message. Elements are limited because an element of one byte may decode into a whole struct.
const (
	maxDepth    = 64
	maxElements = 1 << 18
)

// handle selects Consul's MessagePack dialect: structs are flat maps keyed by field name, bytes are strings, and times use
// Time.MarshalBinary. JSON tags are ignored.
var handle = func() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{}
	h.TypeInfos = codec.NewTypeInfos([]string{"codec"})
	h.TimeNotBuiltin = true
	h.RawToString = true
	h.MapType = reflect.TypeFor[map[string]any]()
	return h
}()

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
	if err := msgpackcheck.All(data, msgpackcheck.Limits{Depth: maxDepth, Elements: maxElements}); err != nil {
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
