package httpapi

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/gossip/userevent"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// An eventServer delivers fired events to its own inbox.
type eventServer struct {
	registry rpc.Registry[acl.Authorizer]
	inbox    *userevent.Inbox
	fired    uint64
}

// Call implements rpc.Caller.
func (s *eventServer) Call(ctx context.Context, _ rpc.Header, method string, args, reply any) error {
	return s.registry.Dispatch(ctx, acl.AllowAll(), method, args, reply)
}

// onlyDeploy may read the event deploy.
type onlyDeploy struct{ acl.Authorizer }

func (onlyDeploy) Allow(r acl.Resource, name string, access acl.Access) bool {
	return r == acl.Event && name == "deploy" && access == acl.Read
}

func newEventServer() *Server {
	s := &eventServer{inbox: userevent.NewInbox(userevent.Target{Node: "node1", Services: func(func(string, []string) bool) {}})}
	rpc.Handle(&s.registry, userevent.FireMethod, (&userevent.Service{Broadcast: func(name string, payload []byte) error {
		s.fired++
		_, err := s.inbox.Receive(name, payload, s.fired)
		return err
	}}).Fire)
	return New(Config{Views: view.New(view.Config{}), Caller: s, Events: s.inbox, Datacenter: "dc1", Log: slog.New(slog.DiscardHandler),
		Resolve: func(_ context.Context, token string) (acl.Authorizer, error) {
			if token == "deploy" {
				return onlyDeploy{acl.AllowAll()}, nil
			}
			return acl.AllowAll(), nil
		}})
}

func decodeEventList(t *testing.T, w *httptest.ResponseRecorder) (names []string, index string) {
	t.Helper()
	var events []userevent.Event
	if err := json.Unmarshal(w.Body.Bytes(), &events); err != nil || w.Code != http.StatusOK {
		t.Fatal(w.Code, w.Body, err)
	}
	for _, e := range events {
		names = append(names, e.Name)
	}
	return names, w.Header().Get("X-Consul-Index")
}

// Only the start of an oversized payload is buffered, and that part is still too large for gossip.
func TestOversizedEvents(t *testing.T) {
	s, body := newEventServer(), strings.Repeat("x", maxBody+1)
	for length, want := range map[int]int{maxBody: http.StatusOK, maxBody + 1: http.StatusRequestEntityTooLarge} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		w := doRequest(s, "PUT", "/v1/event/fire/giant", body[:length])
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; w.Code != want || allocated > maxBody/4 {
			t.Errorf("%d bytes: %d, and %d bytes of memory", length, w.Code, allocated)
		}
	}
	var events []userevent.Event
	if err := json.Unmarshal(doRequest(s, "GET", "/v1/event/list", "").Body.Bytes(), &events); err != nil || len(events) != 1 || len(events[0].Payload) <= 512 {
		t.Errorf("the truncated payload fits the gossip limit: %v", err)
	}
}

func TestEventsAreFiredAndListed(t *testing.T) {
	s := newEventServer()
	if w := doRequest(s, "GET", "/v1/event/list", ""); w.Body.String() != "[]" || w.Header().Get("X-Consul-Index") != "1" {
		t.Error(w.Body, w.Header())
	}
	w := doRequest(s, "PUT", "/v1/event/fire/deploy", "payload")
	var fired userevent.Event
	if err := json.Unmarshal(w.Body.Bytes(), &fired); err != nil || string(fired.Payload) != "payload" || fired.Version != 1 || fired.LTime != 0 {
		t.Fatal(w.Body, err)
	}
	doRequest(s, "PUT", "/v1/event/fire/a%2Fb?node=^node", "")
	doRequest(s, "PUT", "/v1/event/fire/elsewhere?node=^other", "")
	for path, want := range map[string]int{"": 2, "?name=deploy": 1, "?name=none": 0, "?token=deploy": 1} {
		if names, _ := decodeEventList(t, doRequest(s, "GET", "/v1/event/list"+path, "")); len(names) != want {
			t.Errorf("%s: %v", path, names)
		}
	}
	if _, index := decodeEventList(t, doRequest(s, "GET", "/v1/event/list?name=deploy", "")); index != strconv.FormatUint(fired.Index(), 10) {
		t.Errorf("index %s", index)
	}
}

func TestEventListBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newEventServer()
		doRequest(s, "PUT", "/v1/event/fire/deploy", "")
		_, index := decodeEventList(t, doRequest(s, "GET", "/v1/event/list", ""))
		start := time.Now()
		if _, again := decodeEventList(t, doRequest(s, "GET", "/v1/event/list?wait=1s&index="+index, "")); again != index || time.Since(start) < time.Second {
			t.Errorf("got index %s after %s without an event, want %s after the wait time", again, time.Since(start), index)
		}
		responses := make(chan *httptest.ResponseRecorder, 1)
		go func() { responses <- doRequest(s, "GET", "/v1/event/list?name=deploy&index="+index, "") }()
		for _, name := range []string{"other", "deploy"} {
			if synctest.Wait(); len(responses) > 0 {
				t.Fatalf("the query returned before the event %q", name)
			}
			doRequest(s, "PUT", "/v1/event/fire/"+name, "")
		}
		if synctest.Wait(); len(responses) == 0 {
			t.Error("the event did not wake the query")
		}
		if names, after := decodeEventList(t, <-responses); len(names) != 2 || after == index {
			t.Errorf("woken with %v at %s", names, after)
		}
	})
}

func TestEventErrors(t *testing.T) {
	s := newEventServer()
	for _, x := range []struct {
		method, path string
		status       int
		text         string
	}{
		{"PUT", "/v1/event/fire/", 400, "Missing name"},
		{"PUT", "/v1/event/fire/x?node=[", 500, "Invalid node filter: error parsing regexp: missing closing ]: `[`"},
		{"PUT", "/v1/event/fire/x?tag=a", 500, "Cannot provide tag filter without service filter"},
		{"GET", "/v1/event/list?index=x", 400, "Invalid index"},
	} {
		if w := doRequest(s, x.method, x.path, ""); w.Code != x.status || w.Body.String() != x.text {
			t.Errorf("%s %s: %d %s", x.method, x.path, w.Code, w.Body)
		}
	}
}
