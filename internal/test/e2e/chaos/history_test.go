package chaos

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
)

// Operation kinds.
const (
	put    = "put"
	cas    = "cas"
	remove = "delete"
	get    = "get"
)

// Read consistency modes.
const (
	consistent  = "consistent"
	defaultMode = "default"
	stale       = "stale"
)

// Operation outcomes, as saved in history.json.
const (
	completed     = "done"
	indeterminate = "open"    // may have been applied, or may be applied later
	refused       = "refused" // was not applied and never will be
)

// An op is one operation as observed by its client.
type op struct {
	Client  int
	Agent   string `json:",omitempty"`
	Process int    `json:",omitempty"` // the agent's process number, counting from 1; 0 if unknown
	Kind    string
	Mode    string `json:",omitempty"` // consistency mode of a read
	Key     string
	Value   string `json:",omitempty"` // the unique value that a put or cas writes, or the value that a get read ("" if absent)
	Expect  uint64 `json:",omitempty"` // the index that a cas expects; 0 for an absent key
	Call    int64  // start time, in nanoseconds since the start of the history
	Return  int64  // response time, on the same scale
	Outcome string
	Swapped bool   `json:",omitempty"` // result of a cas
	Modify  uint64 `json:",omitempty"` // ModifyIndex that a get read
	Index   uint64 `json:",omitempty"` // X-Consul-Index of a get
	Note    string `json:",omitempty"` // status or error of an operation that did not complete
}

func (o *op) writes() bool { return o.Kind != get }

// A history is the operations of all clients, ordered by call time.
type history []op

func (h history) sorted() history {
	slices.SortFunc(h, func(a, b op) int { return cmp.Compare(a.Call, b.Call) })
	return h
}

// byKey splits a history by key.
func (h history) byKey() map[string]history {
	all := map[string]history{}
	for _, o := range h {
		all[o.Key] = append(all[o.Key], o)
	}
	return all
}

// save writes a history to file, one JSON operation per line.
func (h history) save(file string) error {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	encoder := json.NewEncoder(f)
	for i := range h {
		if err := encoder.Encode(&h[i]); err != nil {
			_ = f.Close()
			return err
		}
	}
	return f.Close()
}

// loadHistory reads a file written by save.
func loadHistory(file string) (h history, err error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(content)) {
		var o op
		if err := json.Unmarshal([]byte(line), &o); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		h = append(h, o)
	}
	return h, nil
}

// An injectedFault records one fault injected by a nemesis. Times are in nanoseconds since the start of the history.
type injectedFault struct {
	Begin, End  int64
	Description string `json:"What"`
	Error       string `json:",omitempty"`
}

// pausesOf returns the intervals of the pause faults.
func pausesOf(injected []injectedFault) (all []pause) {
	for _, d := range injected {
		if strings.HasPrefix(d.Description, "pause ") {
			all = append(all, pause{d.Begin, d.End})
		}
	}
	return all
}
