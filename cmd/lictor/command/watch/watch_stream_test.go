package watch

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/agent/watch"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

func TestStreamResumesUntilRefused(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		switch r.Header.Get("Last-Event-ID") {
		case "": // the last event is truncated
			fmt.Fprint(w, "event: synced\nid: 1\ndata: {}\n\nevent: heartbeat\nid: 1\ndata: {}\n\nevent: put\nid: 9\ndata: {}\n")
		case "1":
			fmt.Fprint(w, "event: delete\nid: 2\ndata: {\"Key\":\"a\"}\n\nevent: error\ndata: {\"Status\":500}\n\n")
		case "2":
			fmt.Fprint(w, "event: error\ndata: {\"Status\":403,\"Error\":\"ACL not found\"}\n\n")
		default:
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	defer server.Close()
	cl, err := apiclient.New(apiclient.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err = runStream(t.Context(), &cli.Console{Out: &out, Err: io.Discard}, cl, nil)
	want := `{"Event":"synced","Data":{}}` + "\n" + `{"Event":"delete","Data":{"Key":"a"}}` + "\n"
	if out.String() != want || !strings.Contains(fmt.Sprint(err), "ACL not found") {
		t.Errorf("got %q, %v", out.String(), err)
	}
}

func TestStreamQuery(t *testing.T) {
	for want, q := range map[string]watch.Query{
		"nodes=&passing=&prefix=&service=web&tag=a": {Prefix: "/", Service: "web", Tags: []string{"a"}, PassingOnly: true},
		"nodes=&service-checks=web":                 {Type: "checks", Service: "web"},
		"checks=any&filter=x&nodes=":                {Type: "checks", Filter: "x"},
		"":                                          {Type: "event"},
	} {
		if got, err := streamQuery(q, []string{"nodes"}); got.Encode() != want || (err != nil) != (want == "") {
			t.Errorf("%+v: got %q, %v; want %q", q, got.Encode(), err, want)
		}
	}
}
