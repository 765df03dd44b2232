package auth

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

func TestKubernetesRetryAfter(t *testing.T) {
	var requests atomic.Int32
	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var review tokenReview
		switch {
		case requests.Add(1)%2 == 1: // throttle the first attempt of each request
			w.Header().Set("Retry-After", "0")
			w.WriteHeader(http.StatusTooManyRequests)
		case r.Header.Get("Authorization") != "Bearer a.b.c":
			w.WriteHeader(http.StatusUnauthorized)
		case r.Method == http.MethodGet:
			fmt.Fprintf(w, `{"metadata": {"annotations": {%q: "shop"}}}`, serviceNameAnnotation)
		case json.NewDecoder(r.Body).Decode(&review) != nil || review.Spec.Token != "bearer":
			w.WriteHeader(http.StatusBadRequest)
		default:
			fmt.Fprint(w, `{"status": {"authenticated": true, "user": {"username": "system:serviceaccount:default:web"}}}`)
		}
	}))
	defer api.Close()
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})
	verifier, err := NewKubernetes(fmt.Appendf(nil, `{"Host": %q, "CACert": %q, "ServiceAccountJWT": "a.b.c"}`, api.URL, cert))
	if err != nil {
		t.Fatal(err)
	}
	identity, err := verifier.Verify(t.Context(), "bearer\n")
	if err != nil {
		t.Fatal(err)
	}
	if name := identity.Values["serviceaccount.name"]; name != "shop" || requests.Load() != 4 {
		t.Errorf("got %q after %d requests, want shop after 4", name, requests.Load())
	}
}
