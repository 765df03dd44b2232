package validation

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/envoyproxy/protoc-gen-validate/validate"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
)

// checkScalar evaluates the rules of a string, byte string, enum, number or duration.
func checkScalar(field protoreflect.FieldDescriptor, value protoreflect.Value, rules *validate.FieldRules) error {
	switch typed := rules.Type.(type) {
	case *validate.FieldRules_String_:
		return checkString(value.String(), typed.String_)
	case *validate.FieldRules_Bytes:
		return checkCount(len(value.Bytes()), typed.Bytes.GetMinLen(), typed.Bytes.GetMaxLen())
	case *validate.FieldRules_Bool:
		if typed.Bool.Const != nil && value.Bool() != typed.Bool.GetConst() {
			return fmt.Errorf("must be %t", typed.Bool.GetConst())
		}
		return nil
	case *validate.FieldRules_Enum:
		if n := value.Enum(); typed.Enum.GetDefinedOnly() && field.Enum().Values().ByNumber(n) == nil || slices.Contains(typed.Enum.NotIn, int32(n)) {
			return fmt.Errorf("enum value %d is not allowed", n)
		}
		return nil
	}
	m := rules.ProtoReflect()
	return checkBounds(value, m.Get(m.WhichOneof(m.Descriptor().Oneofs().ByName("type"))).Message())
}

// checkBounds reads the bounds by name, because each numeric type has its own rule message.
func checkBounds(value protoreflect.Value, rules protoreflect.Message) error {
	n, unit, ok := number(value)
	if !ok {
		return nil
	}
	for _, bound := range []struct {
		name  protoreflect.Name
		text  string
		holds func(limit float64) bool
	}{
		{"gt", "more than", func(limit float64) bool { return n > limit }},
		{"gte", "at least", func(limit float64) bool { return n >= limit }},
		{"lt", "less than", func(limit float64) bool { return n < limit }},
		{"lte", "at most", func(limit float64) bool { return n <= limit }},
	} {
		if field := rules.Descriptor().Fields().ByName(bound.name); field != nil && rules.Has(field) {
			if limit, _, _ := number(rules.Get(field)); !bound.holds(limit) {
				return fmt.Errorf("is %.12g%s, must be %s %.12g%[2]s", n, unit, bound.text, limit)
			}
		}
	}
	return nil
}

func number(value protoreflect.Value) (n float64, unit string, ok bool) {
	switch v := value.Interface().(type) {
	case int32, int64:
		return float64(value.Int()), "", true
	case uint32, uint64:
		return float64(value.Uint()), "", true
	case float32, float64:
		return value.Float(), "", true
	case protoreflect.Message:
		d, ok := v.Interface().(*durationpb.Duration)
		return float64(d.GetSeconds()) + float64(d.GetNanos())/1e9, "s", ok
	}
	return 0, "", false
}

// checkString never quotes the value, which can be a private key.
func checkString(s string, rules *validate.StringRules) error {
	switch runes := uint64(utf8.RuneCountInString(s)); {
	case s == "" && rules.GetIgnoreEmpty():
	case runes < rules.GetMinLen() || uint64(len(s)) < rules.GetMinBytes():
		return errors.New("is empty or too short")
	case rules.MaxLen != nil && runes > rules.GetMaxLen() || rules.MaxBytes != nil && uint64(len(s)) > rules.GetMaxBytes():
		return fmt.Errorf("is longer than %d", max(rules.GetMaxLen(), rules.GetMaxBytes()))
	case len(rules.In) > 0 && !slices.Contains(rules.In, s):
		return fmt.Errorf("must be one of %q", rules.In)
	case !strings.HasPrefix(s, rules.GetPrefix()):
		return fmt.Errorf("must start with %q", rules.GetPrefix())
	case !strings.HasSuffix(s, rules.GetSuffix()):
		return fmt.Errorf("must end with %q", rules.GetSuffix())
	case !validHeaderText(s, rules):
		return errors.New("has a character that is not allowed in an HTTP header")
	case rules.Pattern != nil:
		if matched, err := regexp.MatchString(rules.GetPattern(), s); err == nil && !matched {
			return fmt.Errorf("must match %s", rules.GetPattern())
		}
	}
	return nil
}

func validHeaderText(s string, rules *validate.StringRules) bool {
	switch kind := rules.GetWellKnownRegex(); {
	case kind == validate.KnownRegex_UNKNOWN:
		return true
	case !rules.GetStrict():
		return !strings.ContainsAny(s, "\x00\r\n")
	case kind == validate.KnownRegex_HTTP_HEADER_NAME:
		name := strings.TrimPrefix(s, ":")
		return name != "" && !strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"()/:;<=>?@[\]{}`, r) })
	}
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f })
}
