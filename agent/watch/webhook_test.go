package watch

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestHTTPHandlerKeepsItsKeyOutOfTheLog(t *testing.T) {
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "Cannot POST "+r.RequestURI, http.StatusNotFound)
	}))
	defer echo.Close()
	closed := httptest.NewServer(nil)
	closed.Close()
	for base, want := range map[string]string{echo.URL: "Cannot POST", closed.URL: closed.Listener.Addr().String(), "http://a b": "invalid request"} {
		h := &HTTP{URL: base + "/hooks/s3cret?token=s3cret", Method: http.MethodPost, Timeout: time.Minute}
		output, err := h.Handle(t.Context(), Change{JSON: []byte("null")})
		if got := fmt.Sprint(output, err); err == nil || !strings.Contains(got, want) || strings.Contains(got, "s3cret") {
			t.Errorf("%s: got %s", base, got)
		}
	}
}
