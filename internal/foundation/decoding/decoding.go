// Package decoding decodes what users write. Its errors name the field as the input spells it and the values that it takes, and never
// a Go type or function.
package decoding

import (
	"fmt"
	"math"
	"reflect"
)

// Descriptions of the strings that have a format.
const (
	Duration = `a duration such as "10s"`
	Time     = `a time such as "2025-01-02T15:04:05Z"`
	base64   = "a base64 string"
)

// Expected describes the values of t, for an error about the input got.
func Expected(t reflect.Type, got string) string {
	const safeDigits = 18 // no number of this length overflows 64 bits
	switch zero := reflect.Zero(t); {
	case t.Kind() == reflect.Pointer:
		return Expected(t.Elem(), got)
	case zero.CanInt() && t.Bits() == 64 && len(got) <= safeDigits:
		return "a whole number"
	case zero.CanInt():
		limit := int64(math.MaxInt64) >> (64 - t.Bits())
		return fmt.Sprintf("a whole number from %d to %d", -limit-1, limit)
	case zero.CanUint() && t.Bits() == 64 && len(got) <= safeDigits:
		return "a whole number that is not negative"
	case zero.CanUint():
		return fmt.Sprintf("a whole number from 0 to %d", uint64(math.MaxUint64)>>(64-t.Bits()))
	case zero.CanFloat():
		return "a number"
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.String:
		return "a string"
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Array:
		return "an array"
	}
	return "an object"
}

// Mismatch returns the error for a text, such as a query parameter, that is no T.
func Mismatch[T any](text string) error {
	return fmt.Errorf("expected %s, not %.64q", Expected(reflect.TypeFor[T](), text), text)
}
