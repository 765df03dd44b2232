package peermesh

import (
	"encoding/json"

	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
)

// A Query returns a T as JSON. That text is a released format, which the files in testdata pin.
type Query[A comparable, T any] struct {
	rpc.Query[A, configentry.Document]
}

func newQuery[A comparable, T any](name string) Query[A, T] {
	return Query[A, T]{rpc.Query[A, configentry.Document]{Name: name}}
}

// Decode returns the result in a reply.
func (Query[A, T]) Decode(d configentry.Document) (value T, err error) {
	err = json.Unmarshal([]byte(d.Text), &value)
	return value, err
}

func (Query[A, T]) reply(value T, index uint64) (configentry.Document, uint64, error) {
	text, err := json.Marshal(value)
	return configentry.Document{Text: string(text)}, index, err
}
