package textfile

import (
	"testing"

	"lictor/internal/test/kit/typos"
)

func TestTyposInJSON(t *testing.T) {
	for _, clean := range []string{
		`[{"key": "a", "flags": 1, "value": "YQ=="},
		  {"key": "b", "value": ""}]`,
		`{"SourceName": "web", "DestinationName": "db",
		  "Permissions": [{"Action": "deny", "HTTP": {"Methods": ["GET", "PUT"]}}]}`,
	} {
		typos.Check(t, clean, func(text string) (v any, err error) {
			err = ParseJSON([]byte(text), &v)
			return v, err
		})
	}
}
