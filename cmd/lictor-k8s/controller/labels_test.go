package controller

import (
	"encoding/json"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestLabelServers(t *testing.T) {
	serving := map[string]string{servingLabel: "true"}
	removed := map[string]string{servingLabel: ""}
	for _, test := range []struct {
		name                 string
		isolated, othersVote bool
		labels, wantPatch    map[string]string
	}{
		{"healthy", false, true, serving, nil},
		{"isolated", true, true, serving, removed},
		{"still isolated", true, true, removed, nil},
		{"reconnected", false, true, removed, serving},
		{"no server has a leader", true, false, removed, serving},
	} {
		var patch struct {
			Metadata struct{ Labels map[string]string }
		}
		api := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if err := json.NewDecoder(r.Body).Decode(&patch); err != nil {
				t.Error(err)
			}
		}))
		c := &controller{config: config{StatefulSet: "lictor"}, kube: &kube{http: api.Client(), host: api.URL}, log: slog.New(slog.DiscardHandler)}
		err := c.labelServers(t.Context(), &pass{servers: []server{
			{name: "lictor-0", uid: "a", labels: test.labels, voting: !test.isolated, isolated: test.isolated},
			{name: "lictor-1", uid: "b", labels: serving, voting: test.othersVote},
		}})
		api.Close()
		if err != nil || !maps.Equal(patch.Metadata.Labels, test.wantPatch) {
			t.Errorf("%s: patched %v (%v), want %v", test.name, patch.Metadata.Labels, err, test.wantPatch)
		}
	}
}
