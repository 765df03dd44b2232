package httpapi

import (
	"fmt"
	"strings"
	"testing"
)

func TestSessionIDsIgnoreCase(t *testing.T) {
	s := newLockServer(t)
	id, other := s.create(t, "").ID, s.create(t, "").ID
	upper := strings.ToUpper(id)
	kvOp := func(verb string) string {
		return fmt.Sprintf(`[{"KV": {"Verb": %q, "Key": "k", "Session": %q}}]`, verb, upper)
	}
	for _, x := range []struct{ method, path, body, want string }{
		{"GET", "/v1/session/info/" + upper, "", id},
		{"PUT", "/v1/session/renew/" + upper, "", id},
		{"PUT", "/v1/kv/k?acquire=" + upper, "", "true"},
		{"PUT", "/v1/txn", kvOp("check-session"), id},
		{"PUT", "/v1/kv/k?release=" + upper, "", "true"},
		{"PUT", "/v1/txn", kvOp("lock"), id},
		{"PUT", "/v1/txn", kvOp("unlock"), `"Key":"k"`},
		{"PUT", "/v1/session/destroy/" + upper, "", "true"},
		{"PUT", "/v1/txn", `[{"Session": {"Verb": "delete", "Session": {"ID": "` + strings.ToUpper(other) + `"}}}]`, ""},
	} {
		if w := s.do(x.method, x.path, x.body); w.Code != 200 || !strings.Contains(w.Body.String(), x.want) {
			t.Errorf("%s %s %s: %d %s", x.method, x.path, x.body, w.Code, w.Body)
		}
	}
	if left := s.do("GET", "/v1/session/list", "").Body.String(); left != "[]" {
		t.Errorf("sessions were not destroyed: %s", left)
	}
}
