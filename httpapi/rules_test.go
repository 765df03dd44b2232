package httpapi

import (
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"lictor/internal/foundation/ratelimit"
)

func TestRateLimitLogsTheSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		s := New(Config{Log: slog.New(slog.NewTextHandler(&out, nil)), Rules: Rules{Rates: ratelimit.Rates{Write: 1}, Enforce: true}})
		for range 100 {
			s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("PUT", "/v1/none", nil))
		}
		if strings.Count(out.String(), `refused" method=PUT from=192.0.2.1 path=/v1/none`) != 1 {
			t.Errorf("the log is %q", out.String())
		}
	})
}

func TestBlockedKeysAreBlockedOnEveryRoute(t *testing.T) {
	blocks := func(blocked, path string) bool {
		return newRuleSet(Rules{BlockEndpoints: []string{blocked}}).checkAccess(httptest.NewRequest(get, path, nil)) != nil
	}
	for _, rt := range routeTable(nil) {
		servesKeys := strings.HasPrefix(rt.path, "/v1/kv")
		if got := blocks("/v1/kv/", rt.path); got != servesKeys {
			t.Errorf("/v1/kv/ blocks %s: %t", rt.path, got)
		}
		if !servesKeys || !strings.HasSuffix(rt.path, "/") {
			continue
		}
		if !blocks("/v1/kv/secret/", rt.path+"secret/a") || blocks("/v1/kv/secret/", rt.path+"public/a") {
			t.Errorf("/v1/kv/secret/ must block only that prefix of %s", rt.path)
		}
	}
}
