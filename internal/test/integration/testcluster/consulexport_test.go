package testcluster

import (
	"net/http"
	"strings"
	"testing"

	"lictor/internal/snapshot/consulexport"
)

func TestConsulExportThroughEveryAgent(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 1, "", func(f *Federation) {
		for i, query := range []string{"", "&dc=dc2"} {
			dc := f.DC(i + 1)
			for _, n := range f.DC(1).Running() {
				value := n.Name + query
				dc.Leader().Put("k", value)
				export := n.Request("GET", "/v1/snapshot?format=consul"+query, "")
				if h := export.Header; !export.OK() || h.Get("X-Consul-Index") == "" || h.Get("X-Lictor-Snapshot-Format") != "consul" || h.Get(consulexport.OmittedHeader) != "{}" {
					t.Fatalf("%s: export: %d %v %.200q", value, export.Status, h, export.Body)
				}
				dc.Leader().Put("k", "changed")
				// Only a snapshot in Consul's format yields an import summary.
				if a := dc.Leader().Request("PUT", "/v1/snapshot", export.Body); !a.OK() || !strings.Contains(a.Body, `"KVS"`) {
					t.Fatalf("%s: restore: %d %s", value, a.Status, a.Body)
				}
				dc.Eventually("the key is restored", func() bool { return dc.Leader().Get("/v1/kv/k?raw") == value })
			}
		}
		for _, n := range f.DC(1).Running() {
			if a := n.Request("GET", "/v1/snapshot?format=Consul", ""); a.Status != http.StatusBadRequest {
				t.Errorf("%s: unknown format: status %d", n.Name, a.Status)
			}
			want, got := n.Request("GET", "/v1/snapshot?dc=none", ""), n.Request("GET", "/v1/snapshot?dc=none&format=consul", "")
			if got.OK() || got.Status != want.Status || got.Body != want.Body {
				t.Errorf("%s: failed export: %d %q, want %d %q", n.Name, got.Status, got.Body, want.Status, want.Body)
			}
		}
	})
}
