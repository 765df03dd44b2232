package bulkkv

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/txn"
)

func sets(n int) []Op {
	ops := make([]Op, n)
	for i := range ops {
		ops[i] = Op{Verb: txn.Set, Key: fmt.Sprint("k", i)}
	}
	return ops
}

func newClient(t *testing.T, handler http.HandlerFunc) *apiclient.Client {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	cl, err := apiclient.New(apiclient.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	return cl
}

func TestBatches(t *testing.T) {
	for name, c := range map[string]struct {
		ops  []Op
		want []int
	}{
		"full":         {sets(257), []int{128, 128, 1}},
		"repeated key": {slices.Concat(sets(3), sets(2)), []int{3, 2}},
		"large value":  {slices.Insert(sets(4), 2, Op{Key: "large", Value: make([]byte, MaxBytes)}), []int{2, 1, 2}},
		"unprintable":  {slices.Insert(sets(4), 2, Op{Key: "a\nb"}), []int{2, 1, 2}},
		"first slash":  {slices.Insert(sets(4), 2, Op{Key: "/a"}), []int{2, 1, 2}},
		"double slash": {slices.Insert(sets(4), 2, Op{Key: "a//b"}), []int{2, 1, 2}},
		"last slash":   {slices.Insert(sets(4), 2, Op{Key: "a/"}), []int{5}},
		"not UTF-8":    {slices.Insert(sets(4), 2, Op{Key: "\xff"}), []int{2, 1, 2}},
	} {
		var got []int
		for _, batch := range Batches(c.ops) {
			got = append(got, len(batch))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestBatchFillsTheBodyExactly(t *testing.T) {
	ops := sets(2)
	body, err := json.Marshal([]element{{ops[0]}, {ops[1]}})
	if err != nil {
		t.Fatal(err)
	}
	ops[1].Key += strings.Repeat("x", MaxBytes-len(body))
	if n := len(Batches(ops)); n != 1 {
		t.Errorf("a body at the limit needs %d batches", n)
	}
	ops[1].Key += "x"
	if n := len(Batches(ops)); n != 2 {
		t.Errorf("a body above the limit needs %d batches", n)
	}
}

func TestWriteSplitsAfter413AndNamesTheFailedKey(t *testing.T) {
	cl := newClient(t, func(w http.ResponseWriter, r *http.Request) {
		var ops []element
		switch err := json.NewDecoder(r.Body).Decode(&ops); {
		case err != nil || len(ops) > 2:
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		case ops[0].KV.Key == "k6":
			http.Error(w, `{"Errors": [{"OpIndex": 1, "What": "index is stale"}]}`, http.StatusConflict)
		}
	})
	var written []Op
	splits := 0
	w := Writer{Client: cl, OnWrite: func(ops []Op) { written = append(written, ops...) }, OnSplit: func() { splits++ }}
	done, err := w.Write(t.Context(), sets(8))
	if done != 6 || len(written) != 6 || splits != 3 || fmt.Sprint(err) != `key "k7": index is stale` {
		t.Errorf("%d done, %d reported, %d splits: %v", done, len(written), splits, err)
	}
}

// Consul ignores ?ns on /v1/txn, so the operations would reach the keys of the default namespace.
func TestNoTransactionGoesToANamespaceOrPartition(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("sent %s", r.URL)
	}))
	defer server.Close()
	for _, config := range []apiclient.Config{{Address: server.URL, Namespace: "team"}, {Address: server.URL, Partition: "team"}} {
		cl, err := apiclient.New(config)
		if err != nil {
			t.Fatal(err)
		}
		w := Writer{Client: cl}
		if done, err := w.Write(t.Context(), sets(2)); done != 0 || !strings.Contains(fmt.Sprint(err), "namespace") {
			t.Errorf("%d written: %v", done, err)
		}
		if _, err := Read(t.Context(), cl, []string{"a", "b"}, new(cli.Progress)); !strings.Contains(fmt.Sprint(err), "namespace") {
			t.Errorf("read: %v", err)
		}
	}
}

func TestReadDoesNotTakeAHiddenKeyForMissing(t *testing.T) {
	for _, txnStatus := range []int{http.StatusOK, http.StatusConflict} {
		cl := newClient(t, func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/v1/txn":
				w.WriteHeader(txnStatus)
				fmt.Fprint(w, `{"Results": [{"KV": {"Key": "a", "ModifyIndex": 5}}]}`)
			case "/v1/kv/a":
				fmt.Fprint(w, `[{"Key": "a", "ModifyIndex": 5}]`)
			case "/v1/kv/hidden":
				w.WriteHeader(http.StatusForbidden)
			default:
				w.WriteHeader(http.StatusNotFound)
			}
		})
		found, err := Read(t.Context(), cl, []string{"a", "missing"}, new(cli.Progress))
		if err != nil || len(found) != 1 || found["a"].ModifyIndex != 5 {
			t.Errorf("got %v, %v", found, err)
		}
		if _, err := Read(t.Context(), cl, []string{"a", "hidden"}, new(cli.Progress)); !strings.Contains(fmt.Sprint(err), `"hidden"`) {
			t.Errorf("a hidden key: %v", err)
		}
	}
}
