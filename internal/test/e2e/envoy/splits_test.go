//go:build e2e && linux

package envoy

import (
	"fmt"
	"math"
	"net/http"
	"testing"
	"time"
)

// Each split keeps its own weight and headers.
func TestSplitsWithOneDestination(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{})
	m.write("service-splitter", "api", object{"Splits": []object{
		{"Weight": 50},
		{"Weight": 30, "RequestHeaders": object{"Set": object{"X-Trial": "request"}}},
		{"Weight": 20, "ResponseHeaders": object{"Set": object{"Trial": "response"}}},
	}})
	m.startSidecar(instance{service: "api"})
	for id, builtIn := range map[string]bool{"envoy": false, "built-in": true} {
		web := m.startSidecar(instance{service: "web", id: id, upstreams: upstreams("api"), builtIn: builtIn})
		awaitAllowed(t, web.dial, httpRequests())
		const n = 400
		client, counts := http.Client{Timeout: time.Minute}, map[string]float64{}
		for range n {
			r, err := client.Get("http://" + web.upstreams["api"])
			must(t, err)
			must(t, r.Body.Close())
			counts[fmt.Sprintf("%d %s%s", r.StatusCode, r.Header.Get("Seen-X-Trial"), r.Header.Get("Trial"))]++
		}
		want := map[string]float64{"200 ": 0.5, "200 request": 0.3, "200 response": 0.2}
		for result, p := range want {
			if len(counts) != len(want) || math.Abs(counts[result]-n*p) > 6*math.Sqrt(n*p*(1-p)) { // six standard deviations
				t.Fatalf("%s: got %v, want the shares %v", id, counts, want)
			}
		}
	}
}
