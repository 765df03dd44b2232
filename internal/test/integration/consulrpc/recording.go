package consulrpc

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/consulwire"
)

// A Recording is one RPC between Consul agents. The raw fields hold the header and the body.
type Recording struct {
	Method     string        `json:"method"`
	Setup      string        `json:"setup"` // "open", "acl", ...
	RequestRaw []byte        `json:"request_raw"`
	ReplyRaw   []byte        `json:"reply_raw"`
	HTTP       *HTTPExchange `json:"http"` // nil for an agent's own work
}

// An HTTPExchange is the request to a Consul client agent that caused an RPC, with its answer.
type HTTPExchange struct {
	Method, Path, Token string
	Body, Answer        json.RawMessage // a string stands for its text
	Status              int
}

// Load reads testdata/NAME.jsonl.gz.
func Load(t testing.TB, name string) (all []Recording) {
	t.Helper()
	file, err := os.Open(filepath.Join("testdata", name+".jsonl.gz"))
	must(t, err)
	defer file.Close()
	lines, err := gzip.NewReader(file)
	must(t, err)
	for decoder := json.NewDecoder(lines); decoder.More(); {
		var r Recording
		must(t, decoder.Decode(&r))
		all = append(all, r)
	}
	return all
}

// Args returns a copy of the recorded arguments: a Map, or a string if they are packed.
func (r Recording) Args() (args any) {
	if err := consulwire.Decode(r.RequestRaw, new(any), &args); err != nil {
		panic(err)
	}
	return args
}

// Reply returns the recorded reply as Call would.
func (r Recording) Reply() (reply any, err error) {
	err = decodeReply(r.ReplyRaw, &reply)
	return reply, err
}

// Replay sends the recorded request and fails the test unless the error text or the reply matches. See Diff for volatile.
func (c *Client) Replay(r Recording, volatile ...string) any {
	c.t.Helper()
	got, err := c.CallRaw(r.RequestRaw)
	want, wantErr := r.Reply()
	if fmt.Sprint(err) != fmt.Sprint(wantErr) {
		c.t.Errorf("%s %v:\ngot error %v, want %v", r.Method, r.Args(), err, wantErr)
	} else if diff := Diff(got, want, volatile...); diff != "" {
		c.t.Errorf("%s %v:\n%s", r.Method, r.Args(), diff)
	}
	return got
}

// Unpack decodes the values in a packed string. It returns nil if the string is not MessagePack.
func Unpack(packed string) (values []any) {
	for r := bufio.NewReader(strings.NewReader(packed)); ; {
		if _, err := r.Peek(1); err != nil {
			return values
		}
		var value any
		raw, err := consulwire.ReadValue(r, len(packed))
		if err != nil || consulwire.Decode(raw, &value) != nil {
			return nil
		}
		values = append(values, value)
	}
}

// Diff lists the differences between two decoded replies, one per line. As for a Consul client, a missing field equals a zero
// one, but an empty list or map is not nil. Unknown fields are reported unless zero. Raft indexes, LastContact and the fields
// named in volatile only need to have the same type.
func Diff(got, want any, volatile ...string) string {
	d := differ{volatile: append([]string{"Index", "CreateIndex", "ModifyIndex", "LastContact"}, volatile...)}
	d.compare("reply", got, want, false)
	return strings.Join(d.lines, "\n")
}

type differ struct{ volatile, lines []string }

func (d *differ) compare(path string, got, want any, typeOnly bool) {
	gotMap, isMap := got.(Map)
	gotList, isList := got.([]any)
	switch {
	case kindOf(got) != kindOf(want):
		d.lines = append(d.lines, fmt.Sprintf("%s: got %s %#v, want %s %#v", path, kindOf(got), got, kindOf(want), want))
	case typeOnly:
	case isMap:
		d.compareMaps(path, gotMap, want.(Map))
	case isList && len(gotList) == len(want.([]any)):
		for i, w := range want.([]any) {
			d.compare(fmt.Sprintf("%s[%d]", path, i), gotList[i], w, false)
		}
	case isList || fmt.Sprint(got) != fmt.Sprint(want):
		d.lines = append(d.lines, fmt.Sprintf("%s: got %.300q, want %.300q", path, fmt.Sprint(got), fmt.Sprint(want)))
	}
}

func (d *differ) compareMaps(path string, got, want Map) {
	both := maps.Clone(got)
	maps.Copy(both, want)
	for _, key := range slices.Sorted(maps.Keys(both)) {
		g, inGot := got[key]
		w, inWant := want[key]
		if inGot && inWant || !isZero(both[key]) {
			d.compare(path+"."+key, g, w, slices.Contains(d.volatile, key))
		}
	}
}

func kindOf(v any) string {
	switch v := v.(type) {
	case int64, uint64:
		return "integer"
	case string:
		if new(time.Time).UnmarshalBinary([]byte(v)) == nil {
			return "time"
		}
	}
	return fmt.Sprintf("%T", v)
}

// isZero reports whether v may be the encoding of a Go zero value.
func isZero(v any) bool {
	switch v := v.(type) {
	case nil:
		return true
	case string:
		var at time.Time
		return v == "" || at.UnmarshalBinary([]byte(v)) == nil && at.IsZero()
	case Map:
		for _, field := range v {
			if !isZero(field) {
				return false
			}
		}
		return true
	}
	return reflect.ValueOf(v).IsZero()
}
