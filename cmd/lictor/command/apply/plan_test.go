package apply

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/cmd/lictor/bulkkv"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/kv"
)

// staleCluster is an agent with this inventory. Each other key exists, and was changed by hand.
func staleCluster(listed inventory) http.Handler {
	stored := []kv.Entry{{Key: inventoryPrefix + "app", Value: listed.encode(completedNow()), ModifyIndex: 1}}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/kv/", func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(stored) })
	mux.HandleFunc("PUT /v1/txn", func(w http.ResponseWriter, r *http.Request) {
		var ops []struct{ KV bulkkv.Op }
		_ = json.NewDecoder(r.Body).Decode(&ops) // the benchmark notices missing results
		results := make([]struct{ KV kv.Entry }, len(ops))
		for i, op := range ops {
			results[i].KV = kv.Entry{Key: op.KV.Key, Value: []byte("old"), ModifyIndex: 2}
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"Results": results})
	})
	return mux
}

// BenchmarkPlan loads a folder, and plans an update of each key with -prune. One file should cost less than a file for each key,
// and the time for each key should not grow with their number.
func BenchmarkPlan(b *testing.B) {
	for _, keys := range []int{5_000, 50_000} {
		var text strings.Builder
		files := map[string]string{}
		for i := range keys {
			if i%50 == 0 {
				fmt.Fprintf(&text, "service-%d:\n", i/50)
			}
			fmt.Fprintf(&text, "  setting-%d: value-%[1]d\n", i)
			files[fmt.Sprintf("kv/app/service-%d/setting-%d", i/50, i)] = fmt.Sprintf("value-%d\n", i)
		}
		b.Run(fmt.Sprintf("keys=%d/one-file", keys), func(b *testing.B) { benchmarkPlan(b, map[string]string{"values/app.yaml": text.String()}, keys) })
		b.Run(fmt.Sprintf("keys=%d/file-for-each", keys), func(b *testing.B) { benchmarkPlan(b, files, keys) })
	}
}

func benchmarkPlan(b *testing.B, files map[string]string, keys int) {
	dir := writeFolder(b, files)
	load := func() *folder {
		f, err := loadFolder(dir, new(cli.Progress))
		if err != nil {
			b.Fatal(err)
		}
		return f
	}
	agent := httptest.NewServer(staleCluster(load().inventory()))
	defer agent.Close()
	client, err := apiclient.New(apiclient.Config{Address: agent.URL})
	if err != nil {
		b.Fatal(err)
	}
	defer client.Close()
	r := &run{options: options{prune: cli.Optional[string]{Value: "app", IsSet: true}}, client: client, progress: new(cli.Progress)}
	b.ReportAllocs()
	for b.Loop() {
		p, err := r.plan(b.Context(), load())
		if err != nil {
			b.Fatal(err)
		}
		if len(p.keys) != keys || !p.keys[0].Drifted {
			b.Fatalf("planned %d changes, want %d drifted ones", len(p.keys), keys)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*keys), "ns/key")
}
