package consulwire

import (
	"reflect"

	"github.com/hashicorp/go-msgpack/v2/codec"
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
	if err := checkValues(data); err != nil {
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
