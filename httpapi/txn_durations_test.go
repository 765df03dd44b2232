package httpapi

import (
	"strings"
	"testing"
)

func TestTransactionCheckDurationAliases(t *testing.T) {
	s := newLockServer(t)
	for _, x := range []struct {
		definition string
		status     int
		want       string
	}{
		{`"IntervalDuration": 5000000000`, 200, `"Interval":"5s"`},
		{`"TimeoutDuration": "2s", "Timeout": "7s"`, 200, `"Timeout":"2s"`},
		{`"TimeoutDuration": 0, "Timeout": "7s"`, 200, `"Timeout":"7s"`},
		{`"DeregisterCriticalServiceAfterDuration": "1h"`, 200, `"DeregisterCriticalServiceAfter":"1h0m0s"`},
		{`"IntervalDuration": "soon"`, 400, `invalid duration "soon"`},
	} {
		body := `[{"KV": {"Verb": "set", "Key": "k"}}, {"Check": {"Verb": "set", "Check": {"Node": "n1", "CheckID": "c", "Definition": {` + x.definition + `}}}}]`
		if w := s.do("PUT", "/v1/txn", body); w.Code != x.status || !strings.Contains(w.Body.String(), x.want) {
			t.Errorf("%s: %d %s", x.definition, w.Code, w.Body)
		}
	}
}
