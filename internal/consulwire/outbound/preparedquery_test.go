package outbound

import (
	"slices"
	"testing"
	"time"

	"lictor/catalog/preparedquery"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Failover passes the consistency mode to a Consul server, which lost its leader a minute ago.
func TestFailoverConsistencyMode(t *testing.T) {
	for opts, want := range map[state.ReadOptions][]string{
		{}:                              {"default"},
		{Consistency: state.Consistent}: {"consistent"},
		{Consistency: state.Stale}:      {"stale"},
		{Consistency: state.Stale, MaxStale: time.Hour}:   {"stale"},
		{Consistency: state.Stale, MaxStale: time.Second}: {"stale", "default"},
	} {
		for method, args := range map[string]any{
			preparedquery.SearchMethod.Name:   &preparedquery.Search{ReadOptions: opts},
			preparedquery.FailoverMethod.Name: &preparedquery.FailoverRequest{ReadOptions: opts},
		} {
			var got []string
			c := clientOf("1.21.4", func(_ string, args fields) any {
				mode := "default"
				if args["AllowStale"] == true {
					mode = "stale"
				} else if args["RequireConsistent"] == true {
					mode = "consistent"
				}
				got = append(got, mode)
				return fields{"LastContact": time.Minute}
			})
			if _, err := c.Call(t.Context(), rpc.Header{}, method, encoded(t, args)); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s with %+v: sent %v, want %v: %v", method, opts, got, want, err)
			}
		}
	}
}
