package httpapi

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/internal/rpc"
)

func TestTimeoutIsReportedInPlainWords(t *testing.T) {
	s := &Server{Config: Config{Log: slog.New(slog.DiscardHandler)}}
	w := httptest.NewRecorder()
	s.fail(w, httptest.NewRequest(post, "/v1/acl/login", nil), rpc.Errorf(rpc.Internal, "fetch JWKS: %s", context.DeadlineExceeded))
	if w.Code != http.StatusInternalServerError || w.Body.String() != "fetch JWKS: timed out" {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

func TestOversizedBodyNamesItsSetting(t *testing.T) {
	_, err := readBody(httptest.NewRequest(put, "/v1/kv/a", strings.NewReader("abc")), 2, kvSizeSetting)
	const want = "Request body(3 bytes) too large, max size: 2 bytes. The limit follows from limits.kv_max_value_size in the agent's configuration."
	if err == nil || err.Error() != want {
		t.Errorf("got %v", err)
	}
}
