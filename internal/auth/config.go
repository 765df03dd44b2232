package auth

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"lictor/internal/foundation/decoding"
)

// DecodeConfig decodes the configuration of an auth method into a struct. Unknown fields are an error.
func DecodeConfig(text []byte, into any) error {
	if len(text) == 0 {
		return nil
	}
	text = DropUnsetNewerKeys(text) // an imported method may have them
	if err := checkUnsupportedKeys(text); err != nil {
		return err
	}
	unmarshal := func(text []byte, into any) error {
		return decoding.Strict(coerceStrings(text, reflect.TypeOf(into).Elem()), into)
	}
	if err := decoding.UnmarshalWith(unmarshal, text, into); err != nil {
		return fmt.Errorf("error decoding config: %w", err)
	}
	return nil
}

// coerceStrings converts strings given for the list and boolean fields of config, as in "JWTSupportedAlgs": "RS256".
func coerceStrings(text []byte, config reflect.Type) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(text, &fields) != nil {
		return text
	}
	changed := false
	for name, raw := range fields {
		field, known := config.FieldByNameFunc(func(n string) bool { return strings.EqualFold(n, name) })
		var value string
		if !known || json.Unmarshal(raw, &value) != nil || value == "" {
			continue
		}
		if field.Type.Kind() == reflect.Slice {
			fields[name], changed = json.RawMessage("["+string(raw)+"]"), true
		} else if b, err := strconv.ParseBool(value); err == nil && field.Type.Kind() == reflect.Bool {
			fields[name], changed = strconv.AppendBool(nil, b), true
		}
	}
	if coerced, err := json.Marshal(fields); changed && err == nil {
		return coerced
	}
	return text
}
