package watchrunner

import (
	"slices"
	"testing"

	"lictor/agent/watch"
	"lictor/internal/foundation/telemetry"
)

// Other releases and "lictor watch" compete for the same key, and watches with different handlers must not share one.
func TestSingletonLocksTheKeyOfItsDefinition(t *testing.T) {
	for name, handler := range map[string]watch.Handler{
		"script": &watch.Script{Args: []string{"reload-proxy"}},
		"http":   &watch.HTTP{Method: "POST", URL: "http://127.0.0.1:1/changed"},
	} {
		t.Run(name, func(t *testing.T) {
			d := watch.Definition{Query: watch.Query{Type: "nodes"}, Singleton: true, Handler: handler}
			r, requests := startRecording(t, d)
			<-requests
			var keys []string
			r.Collect(func(_ string, _ float64, labels ...telemetry.Label) { keys = append(keys, labels[0].Value) })
			if !slices.Equal(keys, []string{d.LockKey()}) {
				t.Errorf("the watch locks %q, want %q", keys, d.LockKey())
			}
		})
	}
}
