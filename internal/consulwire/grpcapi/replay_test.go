package grpcapi

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"lictor/internal/rpc"
	"lictor/internal/view/rowset"
)

// A recording is one call between Consul agents.
type recording struct {
	Line                         int
	Method                       string
	Request                      message
	Replies                      []message
	RequestHeaders, ReplyHeaders map[string]string
}

func recordings() []recording { return recordingsOf("1.21.4") }

func recordingsOf(version string) []recording {
	file := must(gzip.NewReader(bytes.NewReader(must(os.ReadFile("testdata/consul-" + version + ".json.gz")))))
	all := new([]recording)
	return *must(all, json.NewDecoder(file).Decode(all))
}

// Each state that a recorded stream passed through must produce the events that Consul sent for it.
func TestReplaySubscriptions(t *testing.T) {
	notStored := cmpopts.IgnoreMapEntries(func(name string, _ any) bool {
		return name == "OutputMaxSize"
	})
	for _, r := range append(recordings(), recordingsOf("1.16.4")...) {
		if r.Method != subscribeMethod || len(r.Replies) == 0 {
			continue
		}
		t.Run(fmt.Sprint(r.Line), func(t *testing.T) {
			var got, want []tree
			request := must(decodeSubscribeRequest(r.Request))
			w := eventWriter{peer: request.peer, resumed: request.index != 0, send: func(m message) error {
				got = append(got, parse(t, "event", m))
				return nil
			}}
			instances, live := clientView{}, false
			for _, m := range r.Replies {
				want = append(want, parse(t, "event", m))
				e := parseEvent(t, m)
				instances.apply(e)
				if live = live || e.End; !live {
					continue
				}
				var edit rowset.Edit
				for _, id := range slices.Sorted(maps.Keys(instances)) {
					edit.Rows = append(edit.Rows, &rowset.Row{Key: id, Value: instances[id]})
				}
				if err := w.write(rowset.Empty(&rowset.Format{}).Update(edit), e.Index); err != nil {
					t.Fatal(err)
				}
			}
			if diff := cmp.Diff(want, got, notStored); diff != "" {
				t.Errorf("events (-Consul +Lictor):\n%s", diff)
			}
		})
	}
}

// The first request is from a 1.16.4 client. The second was constructed in the older form, and a 1.16.4 server served it.
func TestBothFormsOfSubscription(t *testing.T) {
	for _, r := range recordingsOf("1.16.4") {
		if got, err := decodeSubscribeRequest(r.Request); err != nil || got.service != "db" || got.Datacenter != "dc1" {
			t.Errorf("line %d: got %+v, %v", r.Line, got, err)
		}
	}
}

func TestReplayUnaryCalls(t *testing.T) {
	f := start(t)
	for _, r := range recordings() {
		if r.Method == subscribeMethod || len(r.Replies) == 0 {
			continue
		}
		var got message
		var headers metadata.MD
		ctx := metadata.NewOutgoingContext(f.ctx, metadata.New(r.RequestHeaders))
		if err := f.conn.Invoke(ctx, r.Method, r.Request, &got, grpc.Header(&headers)); err != nil {
			t.Fatalf("line %d: %v", r.Line, err)
		}
		want := r.Replies[0]
		if strings.Contains(r.Method, "TrustBundle") {
			r.ReplyHeaders["index"] = "1"
			if len(want) > 0 {
				want = message{want[0], 1} // the index
			}
		}
		if !bytes.Equal(got, want) {
			t.Errorf("line %d: got %x, want %x", r.Line, got, want)
		}
		for name, value := range r.ReplyHeaders {
			if !strings.HasPrefix(name, "grpc-") && !slices.Equal(headers[name], []string{value}) {
				t.Errorf("line %d: header %s is %q, want %q", r.Line, name, headers[name], value)
			}
		}
	}
}

func FuzzSubscribeRequest(f *testing.F) {
	for _, r := range recordings() {
		f.Add([]byte(r.Request))
		f.Add([]byte(r.Request[:len(r.Request)/2]))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := decodeSubscribeRequest(data)
		if err != nil && rpc.CodeOf(err) != rpc.Invalid {
			t.Fatalf("unexpected kind of error: %v", err)
		}
		if err == nil && (r.service == "" || !bytes.Contains(data, []byte(r.service))) {
			t.Fatalf("accepted service %q", r.service)
		}
	})
}
