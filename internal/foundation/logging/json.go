package logging

import (
	"encoding"
	"encoding/json"
	"fmt"
	"log/slog"
)

// jsonTime is the timestamp layout of the JSON format.
const jsonTime = "2006-01-02T15:04:05.000000Z07:00"

// json formats the record as one line: an object with @level, @message, @module, @timestamp and the attributes, sorted by key.
func (r *record) json() []byte {
	object := make(map[string]any, 4+len(r.fields))
	for _, f := range r.fields {
		object[f.key] = jsonValue(f.value)
	}
	object["@level"] = LevelName(r.level)
	object["@message"] = r.message
	if !r.time.IsZero() {
		object["@timestamp"] = r.time.Format(jsonTime)
	}
	if r.module != "" {
		object["@module"] = r.module
	}
	line, err := json.Marshal(object)
	if err != nil {
		line = marshalAsStrings(object)
	}
	return append(line, '\n')
}

// marshalAsStrings converts every value to a string. It is the fallback for objects that JSON cannot encode.
func marshalAsStrings(object map[string]any) []byte {
	for k, v := range object {
		object[k] = fmt.Sprint(v)
	}
	line, _ := json.Marshal(object) // strings always encode
	return line
}

func jsonValue(v slog.Value) any {
	switch value := v.Any().(type) {
	case json.Marshaler, encoding.TextMarshaler:
		return value
	case error:
		return value.Error()
	case fmt.Stringer:
		return value.String()
	default:
		return value
	}
}
