//go:build e2e && linux

package clientcompat

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

type object = map[string]any

// maxValueSize is the default of kv_max_value_size.
const maxValueSize = 512 << 10

// newValue returns a value that differs from all earlier ones, and that no compression shrinks.
func newValue(size int) string {
	value := make([]byte, size)
	rand.Read(value)
	return string(value)
}

// repeat stops at the first error.
func repeat(rounds int, round func() error) error {
	for i := range rounds {
		if err := round(); err != nil {
			return fmt.Errorf("round %d: %w", i+1, err)
		}
	}
	return nil
}

// storePrefix writes keys under a prefix, and returns their values in the order of the keys.
func storePrefix(t *testing.T, server *proccluster.Agent, prefix string, keys int) []string {
	values := make([]string, keys)
	for i := range values {
		values[i] = newValue(maxValueSize)
		proccluster.Must(t, server.Put(fmt.Sprintf("%s/%03d", prefix, i), values[i]))
	}
	return values
}

// hasValues checks that a KV response has exactly these values.
func hasValues(body string, want ...string) error {
	var entries []struct {
		Key   string
		Value []byte
	}
	if err := json.Unmarshal([]byte(body), &entries); err != nil {
		return fmt.Errorf("decode %d bytes: %w", len(body), err)
	}
	if len(entries) != len(want) {
		return fmt.Errorf("got %d keys, want %d", len(entries), len(want))
	}
	for i, entry := range entries {
		if string(entry.Value) != want[i] {
			return fmt.Errorf("key %s lacks the last value written", entry.Key)
		}
	}
	return nil
}

// keyHas reads a key, and checks its value.
func keyHas(api *proccluster.API, key, want string) error {
	var body string
	if err := api.Call("GET", "/v1/kv/"+key, nil, &body); err != nil {
		return err
	}
	return hasValues(body, want)
}

func register(server *proccluster.Agent, node string, checks ...object) error {
	return server.Call("PUT", "/v1/catalog/register", object{"Node": node, "Address": "127.1.0.1", "Checks": checks}, nil)
}

// storeChecks registers 1,000 checks. The size of their output decides the cost of a search.
func storeChecks(t *testing.T, server *proccluster.Agent, outputSize int) {
	for node := range 10 {
		checks := make([]object, 100)
		for i := range checks {
			checks[i] = object{"Name": fmt.Sprint("check", i), "Status": "passing", "Output": hex.EncodeToString([]byte(newValue(outputSize / 2)))}
		}
		proccluster.Must(t, register(server, fmt.Sprint("node", node), checks...))
	}
}

// A search is an expensive query with a small result: the one check that has this output.
type search string

// newSearch changes a check's output, and returns a search for it that no agent has cached.
func newSearch(server *proccluster.Agent) (search, error) {
	output := "error " + rand.Text()
	return search(output), register(server, "failing", object{"Name": "web", "Status": "critical", "Output": output})
}

func (s search) path() string {
	return "/v1/health/state/any?filter=" + url.QueryEscape(fmt.Sprintf(`Output matches "(?i)(timeout|refused|%s)"`, s))
}

func (s search) check(body string) error {
	type match struct{ Output search }
	var got []match
	if err := json.Unmarshal([]byte(body), &got); err != nil || !slices.Equal(got, []match{{s}}) {
		return fmt.Errorf("search for %q returned %.200q", s, body)
	}
	return nil
}
