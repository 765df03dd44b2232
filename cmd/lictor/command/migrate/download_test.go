package migrate

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"lictor/cmd/lictor/cli"
)

func TestTruncatedSnapshotIsDownloadedAgain(t *testing.T) {
	archive, err := os.ReadFile("../../../../raftstore/testdata/consul-1.21.snap")
	if err != nil {
		t.Fatal(err)
	}
	var truncations atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		switch left := truncations.Add(-1); {
		case left == 0: // the connection between two servers broke before the first byte
			http.Error(w, "failed to decode response: connection reset by peer", http.StatusInternalServerError)
		case left > 0:
			w.Write(archive[:len(archive)/2])
		default:
			w.Write(archive)
		}
	}))
	defer server.Close()
	servers, err := connectServers(&cli.Connection{Console: &cli.Console{Getenv: func(string) string { return "" }}}, cli.List{server.URL})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "saved.snap")
	for _, n := range []int64{downloadAttempts, downloadAttempts - 1} {
		truncations.Store(n)
		_, readErr := fetchInventory(t.Context(), servers[0].Client)
		truncations.Store(n)
		_, saveErr := servers[0].saveSnapshot(t.Context(), path)
		saved, _ := os.ReadFile(path)
		if ok := n < downloadAttempts; ok != (readErr == nil) || ok != (saveErr == nil) || ok != (len(saved) == len(archive)) {
			t.Errorf("%d truncations: read: %v, save: %v, %d bytes saved", n, readErr, saveErr, len(saved))
		}
	}
}
