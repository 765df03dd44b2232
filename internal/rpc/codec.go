package rpc

import (
	"fmt"
	"reflect"
	"sync"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/foundation/msgpackcheck"
)

// Arguments and replies are encoded as MessagePack. Structs use generated msgp code. Codecs for slices, pointers, maps and scalars
// are built by reflection, once per type. As in JSON, nil and empty slices and maps are distinct.

// Append appends the encoding of v, a pointer to an argument or reply, to b.
func Append(b []byte, v any) ([]byte, error) {
	if m, ok := v.(msgp.Marshaler); ok {
		return m.MarshalMsg(b)
	}
	p := reflect.ValueOf(v)
	c, err := codecOf(p.Type().Elem())
	if err != nil {
		return b, err
	}
	return c.append(b, p.Elem())
}

// Decode decodes the output of Append into v, a pointer of the same type. It checks all declared lengths before allocating.
// Malformed input returns an error with the code Invalid and may leave v partly filled. v may refer to b, which must not be reused
// while v is in use.
func Decode(b []byte, v any) error {
	rest, err := msgpackcheck.First(b)
	if err != nil {
		return &Error{Invalid, "message is shorter than its declared length"}
	}
	if len(rest) == 0 {
		rest, err = DecodeNext(b, v)
	}
	if err == nil && len(rest) > 0 {
		err = Errorf(Invalid, "%d trailing bytes after message", len(rest))
	}
	return err
}

// DecodeNext decodes the first value in b and returns the remaining bytes. It trusts declared lengths, so it is only for
// UnmarshalMsg methods, whose input Decode has checked.
func DecodeNext(b []byte, v any) ([]byte, error) {
	var rest []byte
	var err error
	if m, ok := v.(msgp.Unmarshaler); ok {
		rest, err = m.UnmarshalMsg(b)
	} else {
		p := reflect.ValueOf(v)
		var c codec
		if c, err = codecOf(p.Type().Elem()); err != nil {
			return nil, err
		}
		rest, err = c.decode(b, p.Elem())
	}
	if err != nil {
		return nil, &Error{Invalid, err.Error()}
	}
	return rest, nil
}

// A codec encodes and decodes values of one type. The values must be addressable.
type codec interface {
	append(b []byte, v reflect.Value) ([]byte, error)
	decode(b []byte, v reflect.Value) (rest []byte, err error)
}

var codecCache sync.Map // reflect.Type -> codec

func codecOf(t reflect.Type) (codec, error) {
	if c, ok := codecCache.Load(t); ok {
		return c.(codec), nil
	}
	c, err := newCodec(t)
	if err != nil {
		return nil, err
	}
	codecCache.Store(t, c)
	return c, nil
}

var (
	marshaler   = reflect.TypeFor[msgp.Marshaler]()
	unmarshaler = reflect.TypeFor[msgp.Unmarshaler]()
)

func newCodec(t reflect.Type) (codec, error) {
	if p := reflect.PointerTo(t); p.Implements(marshaler) && p.Implements(unmarshaler) {
		return generatedCodec{}, nil
	}
	switch t.Kind() {
	case reflect.Bool, reflect.String, reflect.Float64,
		reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return scalarCodec{}, nil
	case reflect.Struct:
		if t.NumField() == 0 {
			return emptyStructCodec{}, nil
		}
	case reflect.Slice, reflect.Pointer, reflect.Map:
		return newContainerCodec(t)
	}
	return nil, fmt.Errorf("cannot encode type %s for RPC: it has no generated code", t)
}

// newContainerCodec returns the codec of a slice, pointer or map type.
func newContainerCodec(t reflect.Type) (codec, error) {
	if t.Kind() == reflect.Map && t.Key().Kind() != reflect.String {
		return nil, fmt.Errorf("cannot encode type %s for RPC: keys must be strings", t)
	}
	elem, err := codecOf(t.Elem())
	if err != nil {
		return nil, err
	}
	switch {
	case t.Kind() == reflect.Pointer:
		return pointerCodec{elem}, nil
	case t.Kind() == reflect.Map:
		return mapCodec{elem}, nil
	case t.Elem().Kind() == reflect.Uint8:
		return bytesCodec{}, nil
	}
	return sliceCodec{elem}, nil
}

// generatedCodec handles types that implement the msgp interfaces.
type generatedCodec struct{}

func (generatedCodec) append(b []byte, v reflect.Value) ([]byte, error) {
	return v.Addr().Interface().(msgp.Marshaler).MarshalMsg(b)
}

func (generatedCodec) decode(b []byte, v reflect.Value) ([]byte, error) {
	return v.Addr().Interface().(msgp.Unmarshaler).UnmarshalMsg(b)
}

// emptyStructCodec handles structs without fields. Decoding skips any fields that were sent.
type emptyStructCodec struct{}

func (emptyStructCodec) append(b []byte, _ reflect.Value) ([]byte, error) {
	return msgp.AppendMapHeader(b, 0), nil
}
func (emptyStructCodec) decode(b []byte, _ reflect.Value) ([]byte, error) { return msgp.Skip(b) }

// scalarCodec handles booleans, numbers and strings.
type scalarCodec struct{}

func (scalarCodec) append(b []byte, v reflect.Value) ([]byte, error) {
	switch v.Kind() {
	case reflect.Bool:
		return msgp.AppendBool(b, v.Bool()), nil
	case reflect.String:
		return msgp.AppendString(b, v.String()), nil
	case reflect.Float64:
		return msgp.AppendFloat64(b, v.Float()), nil
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return msgp.AppendUint64(b, v.Uint()), nil
	default:
		return msgp.AppendInt64(b, v.Int()), nil
	}
}

func (scalarCodec) decode(b []byte, v reflect.Value) (rest []byte, err error) {
	switch v.Kind() {
	case reflect.Bool:
		var x bool
		x, rest, err = msgp.ReadBoolBytes(b)
		v.SetBool(x)
	case reflect.String:
		var x string
		x, rest, err = msgp.ReadStringBytes(b)
		v.SetString(x)
	case reflect.Float64:
		var x float64
		x, rest, err = msgp.ReadFloat64Bytes(b)
		v.SetFloat(x)
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		var x uint64
		if x, rest, err = msgp.ReadUint64Bytes(b); v.OverflowUint(x) {
			err = fmt.Errorf("%d overflows %s", x, v.Type())
		}
		v.SetUint(x)
	default:
		var x int64
		if x, rest, err = msgp.ReadInt64Bytes(b); v.OverflowInt(x) {
			err = fmt.Errorf("%d overflows %s", x, v.Type())
		}
		v.SetInt(x)
	}
	return rest, err
}
