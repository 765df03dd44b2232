package controller

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"lictor/internal/apiclient"
)

func TestSyncNodeOfStoredPolicyIsRecorded(t *testing.T) {
	for _, test := range []struct {
		description, node string
		want              []string
	}{
		{aclDescription, "k8s-sync", []string{"prod", "k8s-sync"}},
		{aclDescription, "Prod", []string{"prod"}},
		{"written by an operator", "k8s-sync", []string{"prod"}},
	} {
		written := make(chan string, 2)
		mux := http.NewServeMux()
		mux.Handle("GET /v1/kv/", http.NotFoundHandler())
		mux.HandleFunc("PUT /v1/kv/nodes/{node}", func(_ http.ResponseWriter, r *http.Request) { written <- r.PathValue("node") })
		mux.HandleFunc("GET /v1/acl/policy/name/lictor-sync", func(w http.ResponseWriter, _ *http.Request) {
			json.NewEncoder(w).Encode(policy{Description: test.description, Rules: `{"session": {"` + test.node + `": {"policy": "write"}}}`})
		})
		server := httptest.NewServer(mux)
		defer server.Close()
		api, err := apiclient.New(apiclient.Config{Address: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		c := &controller{config: config{StatefulSet: "lictor"}}
		nodes, err := c.recordSyncNodes(t.Context(), api, "nodes/", "prod")
		if err != nil || !slices.Equal(nodes, test.want) || len(written) != len(test.want) {
			t.Errorf("%+v: got %q and %v after %d writes", test, nodes, err, len(written))
		}
	}
}
