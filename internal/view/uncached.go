package view

import (
	"bytes"
	"encoding/json"
)

// hotReads is about how many times KV entries can be encoded for the cost of compressing them once.
const hotReads = 16

// Hot reports whether the result should be served from its cached gzip encoding instead of with EncodeJSON.
func (r *Result) Hot() bool {
	return r.bodies.uncached.Load() >= hotReads || r.unpreparedSize(true) == 0
}

// EncodeJSON adds the encoded result to out without caching it. It bypasses the fair queue, so the result must be small.
func (r *Result) EncodeJSON(out *bytes.Buffer) error {
	r.bodies.uncached.Add(1)
	if r.list != nil {
		return r.list.rows().EncodeJSON(out)
	}
	err := json.NewEncoder(out).Encode(r.value)
	if err == nil {
		out.Truncate(out.Len() - 1) // the encoder's newline
	}
	return err
}
