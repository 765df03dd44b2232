package main

import (
	"encoding/json"
	"testing"
)

func TestOnlyIntendedDifferencesAreAccepted(t *testing.T) {
	const (
		inline   = `{"p listener l":{"stat_prefix":"upstream.db","route_config":{"name":"db","timeout":"1s"}}}`
		rds      = `{"p listener l":{"stat_prefix":"upstream.db","rds":{"route_config_name":"db"}}`
		limited  = `{"p cluster c":{"circuit_breakers":{"thresholds":[{"max_connections":`
		tag      = `{"bootstrap":{"tag_name":"t","regex":`
		panicAt1 = `{"p cluster c":{"common_lb_config":{"healthy_panic_threshold":{"value":1}}}}`
	)
	for name, c := range map[string]struct {
		want, got string
		accepted  bool
	}{
		"routes by RDS":      {inline, rds + `,"p routes db":{"name":"db","timeout":"1s"}}`, true},
		"other routes":       {inline, rds + `,"p routes db":{"name":"db","timeout":"2s"}}`, false},
		"missing routes":     {inline, rds + `}`, false},
		"panic threshold":    {`{"p cluster c":{}}`, panicAt1, true},
		"recorded threshold": {`{"p cluster c":{"common_lb_config":{"healthy_panic_threshold":{}}}}`, panicAt1, false},
		"raised limits":      {limited + `2000}]}}}`, limited + `2000,"max_requests":2000,"max_pending_requests":2000}]}}}`, true},
		"lowered limits":     {limited + `20}]}}}`, limited + `20,"max_requests":20,"max_pending_requests":20}]}}}`, false},
		"equivalent pattern": {tag + `"^cluster.([^.]+)"}}`, tag + `"^cluster.([^.]{1,})"}}`, true},
		"other pattern":      {tag + `"^cluster.([^.]+)"}}`, tag + `"^cluster.([^.~]+)"}}`, false},
		"gateway's hash":     {`{"p cluster 1a47f6e1~db":{"name":"1a47f6e1~db"}}`, `{"p cluster db":{"name":"db"}}`, true},
		"sidecar's hash":     {`{"p cluster local_app":{},"p cluster 1a47f6e1~db":{}}`, `{"p cluster local_app":{},"p cluster db":{}}`, false},
	} {
		var want, got view
		if json.Unmarshal([]byte(c.want), &want) != nil || json.Unmarshal([]byte(c.got), &got) != nil {
			t.Fatalf("%s: invalid JSON", name)
		}
		if lines, err := (&run{defaultGatewayMode: true}).compare(want, got, nil); err != nil || (len(lines) == 0) != c.accepted {
			t.Errorf("%s: got differences %q and error %v, want accepted=%t", name, lines, err, c.accepted)
		}
	}
}
