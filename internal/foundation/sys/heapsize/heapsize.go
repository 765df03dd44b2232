// Package heapsize estimates the memory of plain data, for caches that have a limit in bytes.
package heapsize

import "reflect"

// Of returns the bytes of a value and of all that it refers to. Memory that is reached twice counts twice. Of the unexported fields
// it follows only strings, because the others may be caches that change concurrently. The value must have no cycles.
func Of(value any) int { return boxed(reflect.ValueOf(value)) }

// Shallow returns the bytes of one allocated T, without the memory that it refers to.
func Shallow[T any]() int { return Block(int(reflect.TypeFor[T]().Size())) }

// Block returns about what the allocator reserves for n bytes: it rounds up to size classes that are an eighth apart.
func Block(n int) int { return (n + n/16 + 7) &^ 7 }

// boxed returns the size of a value in an interface.
func boxed(v reflect.Value) int {
	switch v.Kind() {
	case reflect.Invalid:
		return 0
	case reflect.Pointer, reflect.Map:
		return referenced(v)
	}
	return Block(int(v.Type().Size())) + referenced(v)
}

// referenced returns the bytes that v refers to, without v itself.
func referenced(v reflect.Value) (bytes int) {
	switch v.Kind() {
	case reflect.String:
		return Block(v.Len())
	case reflect.Struct:
		for i := range v.NumField() {
			bytes += referenced(v.Field(i))
		}
	case reflect.Pointer:
		if v.CanInterface() && !v.IsNil() {
			return Block(int(v.Type().Elem().Size())) + referenced(v.Elem())
		}
	case reflect.Interface:
		if v.CanInterface() {
			return boxed(v.Elem())
		}
	case reflect.Slice:
		if v.CanInterface() && v.Cap() > 0 {
			return ofSlice(v)
		}
	case reflect.Map:
		if v.CanInterface() && !v.IsNil() {
			return ofMap(v)
		}
	}
	return bytes
}

func ofSlice(v reflect.Value) int {
	element := v.Type().Elem()
	bytes := Block(v.Cap() * int(element.Size()))
	if element.Kind() != reflect.Uint8 {
		for i := range v.Len() {
			bytes += referenced(v.Index(i))
		}
	}
	return bytes
}

func ofMap(v reflect.Value) int {
	const header, minSlots = 48, 8
	if v.Len() == 0 {
		return header
	}
	slots := minSlots
	if v.Len() > minSlots {
		slots = v.Len() * 7 / 4 // a table is between 7/16 and 7/8 full
	}
	bytes := header + Block(slots*int(1+v.Type().Key().Size()+v.Type().Elem().Size()))
	if strings, ok := v.Interface().(map[string]string); ok { // the common case, without an allocation per element
		for key, value := range strings {
			bytes += Block(len(key)) + Block(len(value))
		}
		return bytes
	}
	for key, value := range v.Seq2() {
		bytes += referenced(key) + referenced(value)
	}
	return bytes
}
