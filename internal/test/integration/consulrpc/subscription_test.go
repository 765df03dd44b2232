package consulrpc

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"lictor/internal/test/kit/testport"
)

// countingWriter counts the bytes that pass through it.
type countingWriter struct {
	io.Writer
	total *atomic.Int64
}

func (w countingWriter) Write(p []byte) (int, error) {
	w.total.Add(int64(len(p)))
	return w.Writer.Write(p)
}

// startClientOn starts a Lictor client agent that takes s for a Consul 1.21.4 server. received counts the bytes that s sends it.
func startClientOn(t *testing.T, s *Server) (client *Server, received *atomic.Int64) {
	ports, received := testport.ReserveN(t, 2), new(atomic.Int64)
	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", ports[0]))
	must(t, err)
	var copying sync.WaitGroup
	t.Cleanup(func() { listener.Close(); copying.Wait() })
	copying.Go(func() {
		for down, err := listener.Accept(); err == nil; down, err = listener.Accept() {
			up, err := net.Dial("tcp", s.Addr)
			if err != nil {
				down.Close()
				continue
			}
			copying.Go(func() { _, _ = io.Copy(up, down); up.Close() })
			copying.Go(func() { _, _ = io.Copy(countingWriter{down, received}, up); down.Close() })
		}
	})
	client = joinConsulServer(t, ports, `acl { enabled = true default_policy = "deny" tokens { agent = "`+ManagementToken+`" } }`)
	return client, received
}

// A healthWatch is a loop of blocking queries.
type healthWatch struct {
	t           *testing.T
	client      *Server
	token, path string
	index       string
}

// watchHealth returns once the client has subscribed, which a cached read waits for.
func watchHealth(t *testing.T, client *Server, path string) *healthWatch {
	w := &healthWatch{t: t, client: client, token: grpcToken, path: "/v1/health/" + path, index: "1"}
	if status, body := client.TryHTTP(w.token, "GET", w.path+"&cached", ""); status != 200 {
		t.Fatalf("%s: %d %s", path, status, body)
	}
	return w
}

// until blocks until the status and the instance IDs are as wanted. It fails if one query times out.
func (w *healthWatch) until(want string) {
	w.t.Helper()
	for {
		r := httptest.NewRequestWithContext(w.t.Context(), "GET", "http://127.0.0.1"+w.path+"&wait=20s&index="+w.index, nil)
		r.Header.Set("X-Consul-Token", w.token)
		response := httptest.NewRecorder()
		w.client.Agent.Handler().ServeHTTP(response, r)
		var entries []struct{ Service struct{ ID string } }
		_ = json.Unmarshal(response.Body.Bytes(), &entries) // an error has no instances
		got := fmt.Sprint(response.Code)
		for _, e := range entries {
			got += " " + e.Service.ID
		}
		before := w.index
		w.index = strings.Join(response.Header()["X-Consul-Index"], "")
		if got == want {
			return
		}
		if w.index == before {
			w.t.Fatalf("%s: got %q, want %q", w.path, got, want)
		}
	}
}

// Lictor's own streaming backend is the second source beside the recordings.
func TestClientSubscribesToHealth(t *testing.T) {
	s := Start(t, ACLs)
	register := func(node, id, service, tag string) {
		s.HTTP("PUT", "/v1/catalog/register", fmt.Sprintf(`{"Node": %q, "Address": "127.0.0.1", "Service": {"ID": %q, "Service": %q, "Tags": [%q],
			"Port": 80, "Connect": {"Native": true}}, "Check": {"CheckID": %[2]q, "ServiceID": %[2]q, "Status": "passing"}}`, node, id, service, tag))
	}
	want := "200"
	for i := range 200 {
		register("big", fmt.Sprint("web-", 100+i), "web", "v1")
		want += fmt.Sprint(" web-", 100+i)
	}
	s.HTTP("PUT", "/v1/acl/token", fmt.Sprintf(`{"AccessorID": %q, "SecretID": %q, "ServiceIdentities": [{"ServiceName": "web"}]}`, grpcAccessor, grpcToken))
	client, received := startClientOn(t, s)

	all := watchHealth(t, client, "service/web?passing")
	all.until(want)
	before := received.Load()
	for _, id := range []string{"web-300", "web-301", "web-302"} {
		want += " " + id
		register("big", id, "web", "v1")
		all.until(want)
	}
	perChange := (received.Load() - before) / 3
	t.Logf("received %d bytes per change", perChange)
	if perChange > 20<<10 {
		t.Error("the client read the whole service")
	}

	const filter = "filter=v2+in+Service.Tags"
	for _, path := range []string{"service/web?tag=v2", "service/web?" + filter, "service/web?tag=v2&near=small", "connect/web?" + filter} {
		w := watchHealth(t, client, path)
		register("small", "x", "web", "v2")
		w.until("200 x")
		register("small", "x", "renamed", "v2")
		w.until("200")
	}

	s.HTTP("PUT", "/v1/acl/token/"+grpcAccessor, `{}`)
	all.until("200")
	s.HTTP("DELETE", "/v1/acl/token/"+grpcAccessor, "")
	all.until("403")
}
