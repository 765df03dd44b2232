package controller

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"lictor/internal/apiclient"
)

func TestSyncNodeIsRecordedOnce(t *testing.T) {
	for _, test := range []struct {
		stored, want []string
		writes       int
	}{
		{nil, []string{"prod"}, 1},
		{[]string{"nodes/k8s-sync"}, []string{"k8s-sync", "prod"}, 1},
		{[]string{"nodes/k8s-sync", "nodes/prod"}, []string{"k8s-sync", "prod"}, 0},
	} {
		written := make(chan struct{}, 2)
		mux := http.NewServeMux()
		mux.HandleFunc("GET /v1/kv/nodes/", func(w http.ResponseWriter, r *http.Request) {
			if test.stored == nil {
				http.NotFound(w, r)
				return
			}
			json.NewEncoder(w).Encode(test.stored)
		})
		mux.HandleFunc("PUT /v1/kv/nodes/prod", func(http.ResponseWriter, *http.Request) { written <- struct{}{} })
		server := httptest.NewServer(mux)
		defer server.Close()
		api, err := apiclient.New(apiclient.Config{Address: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		nodes, err := recordSyncNode(t.Context(), api, "nodes/", "prod")
		if err != nil || !slices.Equal(nodes, test.want) || len(written) != test.writes {
			t.Errorf("%+v: got %q and %v after %d writes", test, nodes, err, len(written))
		}
	}
}
