package rpc

import (
	"reflect"

	"github.com/tinylib/msgp/msgp"
)

type pointerCodec struct{ elem codec }

func (c pointerCodec) append(b []byte, v reflect.Value) ([]byte, error) {
	if v.IsNil() {
		return msgp.AppendNil(b), nil
	}
	return c.elem.append(b, v.Elem())
}

func (c pointerCodec) decode(b []byte, v reflect.Value) ([]byte, error) {
	if msgp.IsNil(b) {
		v.SetZero()
		return b[1:], nil
	}
	p := reflect.New(v.Type().Elem())
	v.Set(p)
	return c.elem.decode(b, p.Elem())
}

type sliceCodec struct{ elem codec }

func (c sliceCodec) append(b []byte, v reflect.Value) (_ []byte, err error) {
	if v.IsNil() {
		return msgp.AppendNil(b), nil
	}
	b = msgp.AppendArrayHeader(b, uint32(v.Len()))
	for i := 0; i < v.Len() && err == nil; i++ {
		b, err = c.elem.append(b, v.Index(i))
	}
	return b, err
}

func (c sliceCodec) decode(b []byte, v reflect.Value) ([]byte, error) {
	if msgp.IsNil(b) {
		v.SetZero()
		return b[1:], nil
	}
	n, b, err := msgp.ReadArrayHeaderBytes(b)
	if err != nil {
		return b, err
	}
	v.Set(reflect.MakeSlice(v.Type(), int(n), int(n)))
	for i := 0; i < int(n) && err == nil; i++ {
		b, err = c.elem.decode(b, v.Index(i))
	}
	return b, err
}

type bytesCodec struct{}

func (bytesCodec) append(b []byte, v reflect.Value) ([]byte, error) {
	if v.IsNil() {
		return msgp.AppendNil(b), nil
	}
	return msgp.AppendBytes(b, v.Bytes()), nil
}

func (bytesCodec) decode(b []byte, v reflect.Value) ([]byte, error) {
	if msgp.IsNil(b) {
		v.SetZero()
		return b[1:], nil
	}
	x, rest, err := msgp.ReadBytesBytes(b, []byte{})
	v.SetBytes(x)
	return rest, err
}

// mapCodec handles maps with string keys.
type mapCodec struct{ elem codec }

func (c mapCodec) append(b []byte, v reflect.Value) (_ []byte, err error) {
	if v.IsNil() {
		return msgp.AppendNil(b), nil
	}
	b = msgp.AppendMapHeader(b, uint32(v.Len()))
	value := reflect.New(v.Type().Elem()).Elem()
	for i := v.MapRange(); i.Next() && err == nil; {
		value.SetIterValue(i)
		b, err = c.elem.append(msgp.AppendString(b, i.Key().String()), value)
	}
	return b, err
}

func (c mapCodec) decode(b []byte, v reflect.Value) ([]byte, error) {
	if msgp.IsNil(b) {
		v.SetZero()
		return b[1:], nil
	}
	n, b, err := msgp.ReadMapHeaderBytes(b)
	if err != nil {
		return b, err
	}
	m := reflect.MakeMapWithSize(v.Type(), int(n))
	v.Set(m)
	for range n {
		var key string
		if key, b, err = msgp.ReadStringBytes(b); err != nil {
			return b, err
		}
		value := reflect.New(v.Type().Elem()).Elem()
		if b, err = c.elem.decode(b, value); err != nil {
			return b, err
		}
		m.SetMapIndex(reflect.ValueOf(key).Convert(v.Type().Key()), value)
	}
	return b, nil
}
