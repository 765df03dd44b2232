package decoding

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"lictor/internal/foundation/shorten"
)

// Unmarshal is json.Unmarshal with the errors of UnmarshalWith.
func Unmarshal(text []byte, into any) error { return UnmarshalWith(json.Unmarshal, text, into) }

// UnmarshalStrict is Unmarshal for the first value of text. It refuses unknown fields.
func UnmarshalStrict(text []byte, into any) error { return UnmarshalWith(Strict, text, into) }

// Strict decodes the first value of text and refuses unknown fields. It has the errors of encoding/json, for use within UnmarshalWith.
func Strict(text []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	return d.Decode(into)
}

// UnmarshalWith calls unmarshal. If that refuses a value, the error names the value's path, such as Checks[0].Interval, and wraps the
// decoder's error. In a large text, the path may be incomplete. A syntax error and an unknown field keep their texts.
//
// After a failure, it calls unmarshal again with parts of text and new targets of the same type, so unmarshal must not require any field.
func UnmarshalWith(unmarshal func(text []byte, into any) error, text []byte, into any) error {
	err := unmarshal(text, into)
	if err == nil || isSelfExplanatory(err) {
		return err
	}
	var value json.RawMessage
	if json.NewDecoder(bytes.NewReader(text)).Decode(&value) != nil {
		return err
	}
	s := &search{unmarshal: unmarshal, target: reflect.TypeOf(into).Elem(), budget: maxSearchBytes, value: value, err: err}
	s.narrow()
	if isSelfExplanatory(s.err) {
		return s.err
	}
	return &valueError{s.describe(), s.err}
}

// isSelfExplanatory reports whether err is about the syntax or an unknown field. encoding/json has no type for the latter.
func isSelfExplanatory(err error) bool {
	return errors.As(err, new(*json.SyntaxError)) || strings.HasPrefix(err.Error(), "json: unknown field ")
}

type valueError struct {
	text  string
	cause error
}

func (e *valueError) Error() string { return e.text }

func (e *valueError) Unwrap() error { return e.cause }

// describe returns the text of the error for the value that the search has found. Only a decoder's own error can quote the value.
func (s *search) describe() string {
	wrong, isWrongType := errors.AsType[*json.UnmarshalTypeError](s.err)
	where := ""
	switch {
	case s.gaveUp && isWrongType && wrong.Field != "":
		where = " in " + shorten.WithEllipsis(wrong.Field, maxQuoted)
	case s.path != "":
		where = " in " + s.path
	}
	got, format := kindOf(s.value), s.stringFormat()
	switch {
	case format != "" && got != "string":
		return fmt.Sprintf("unexpected JSON %s%s: expected %s", got, where, format)
	case format == Time, format == base64:
		return fmt.Sprintf("invalid value%s: expected %s", where, format)
	case isWrongType:
		got, number, _ := strings.Cut(wrong.Value, " ") // such as "number 1.5"
		got = strings.Replace(got, "bool", "boolean", 1) + shorten.WithEllipsis(strings.TrimSuffix(" "+number, " "), maxQuoted)
		return fmt.Sprintf("unexpected JSON %s%s: expected %s", got, where, Expected(wrong.Type, number))
	}
	return fmt.Sprintf("invalid value%s: %v", where, s.err)
}

// stringFormat describes the strings that the field takes, or returns "" if it takes all or none.
func (s *search) stringFormat() string {
	if s.try(`"?"`) == nil {
		return ""
	}
	for _, f := range []struct{ example, description string }{{`"10s"`, Duration}, {`"2025-01-02T15:04:05Z"`, Time}, {`"eA=="`, base64}} {
		if s.try(f.example) == nil {
			return f.description
		}
	}
	return ""
}

func kindOf(value json.RawMessage) string {
	switch value[0] {
	case '{':
		return "object"
	case '[':
		return "array"
	case '"':
		return "string"
	case 't', 'f':
		return "boolean"
	case 'n':
		return "null"
	}
	return "number"
}
