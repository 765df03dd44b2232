package testcluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// A watchStream records the response to a /v1/watch request.
type watchStream struct {
	*httptest.ResponseRecorder
	node   *Node
	cancel context.CancelFunc
	done   chan struct{}
	lastID string
	mu     sync.Mutex // guards Body
}

func openWatchStream(n *Node, query, lastID string) *watchStream {
	ctx, cancel := context.WithCancel(n.cluster.Context())
	s := &watchStream{ResponseRecorder: httptest.NewRecorder(), node: n, cancel: cancel, done: make(chan struct{})}
	r := httptest.NewRequestWithContext(ctx, "GET", "/v1/watch?"+query, nil)
	r.Header.Set("Last-Event-ID", lastID)
	go func() {
		defer close(s.done)
		n.Handler().ServeHTTP(s, r)
	}()
	return s
}

func (s *watchStream) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ResponseRecorder.Write(b)
}

var watchEventPattern = regexp.MustCompile(`event: (.*)\n(?:id: (.*)\n)?data: (.*)\n\n`)

// expect checks the events since the last call, without heartbeats, and returns their text.
func (s *watchStream) expect(want ...string) string {
	c := s.node.cluster
	c.Helper()
	c.Sleep(time.Second)
	s.mu.Lock()
	text := string(s.Body.Next(s.Body.Len()))
	s.mu.Unlock()
	var got []string
	for _, m := range watchEventPattern.FindAllStringSubmatch(text, -1) {
		var data struct {
			Selector, Key string
			Status        json.Number
		}
		if err := json.Unmarshal([]byte(m[3]), &data); err != nil {
			c.Fatal(err)
		}
		if s.lastID = m[2]; m[1] != "heartbeat" {
			got = append(got, strings.Join(strings.Fields(fmt.Sprintln(m[1], data.Selector, data.Key, data.Status)), " "))
		}
	}
	if !slices.Equal(got, want) {
		c.Fatalf("%s: got %q, want %q\n%s", s.node.Name, got, want, text)
	}
	return text
}

func writeForWatch(n *Node, method, path, body string) (created struct{ ID, AccessorID, SecretID string }) {
	n.cluster.Helper()
	a := n.Request(method, path, body)
	if !a.OK() || strings.HasPrefix(a.Body, "{") && json.Unmarshal([]byte(a.Body), &created) != nil {
		n.cluster.Fatalf("%s %s: %d %s", method, path, a.Status, a.Body)
	}
	return created
}

const watchedInstance = `{"Node": "N", "Address": "10.9.0.1", "TaggedAddresses": {"wan": "192.0.2.1"}, "Service": {"ID": "web/1", "Service": "web"},
	"Check": {"CheckID": "c", "Name": "c", "ServiceID": "web/1", "Status": "passing"}}`

func TestWatchStreamACLs(t *testing.T) {
	t.Parallel()
	Run(t, 2, 1, aclDenyConfig, func(c *Cluster) {
		leader := c.Leader()
		leader.PutWithRetry("a", "1")
		writeForWatch(leader, "PUT", "/v1/catalog/register", watchedInstance)
		for _, n := range c.Running() {
			rules := func(key string) string {
				return fmt.Sprintf(`{"Name": %q, "Rules": "key \"%s\" { policy = \"read\" }"}`, n.Name, key)
			}
			policy := writeForWatch(leader, "PUT", "/v1/acl/policy", rules("a"))
			grant := `{"Policies": [{"ID": "` + policy.ID + `"}]`
			token := writeForWatch(leader, "PUT", "/v1/acl/token", grant+"}")
			if a := n.Request("GET", "/v1/watch?key=a&key=b&token="+token.SecretID, ""); a.Status != 403 || !strings.Contains(a.Body, `"key=b"`) {
				c.Errorf("denied key at %s: %d %s", n.Name, a.Status, a.Body)
			}
			query := "prefix&nodes&services&checks&service=web&node=N&node-checks=N&service-checks=web&token=" + token.SecretID
			s := openWatchStream(n, query, "")
			s.expect("put prefix a", "synced")
			leader.Put("a", n.Name)
			leader.Put("b", n.Name)
			s.expect("put prefix a")
			writeForWatch(leader, "PUT", "/v1/acl/policy/"+policy.ID, rules("b"))
			s.expect("delete prefix a", "put prefix b")

			s.cancel()
			writeForWatch(leader, "PUT", "/v1/acl/policy/"+policy.ID, rules("a"))
			s = openWatchStream(n, query, s.lastID)
			s.expect("put prefix a", "delete prefix b", "synced")
			writeForWatch(leader, "DELETE", "/v1/acl/token/"+token.AccessorID, "")
			leader.Put("a", "after revocation")
			s.expect("error 403")
			<-s.done

			token = writeForWatch(leader, "PUT", "/v1/acl/token", grant+`, "ExpirationTTL": "61s"}`)
			s = openWatchStream(n, "key=a&token="+token.SecretID, "")
			s.expect("put key=a a", "synced")
			c.Sleep(time.Minute)
			s.expect("error 403")
			<-s.done
		}
	})
}

func TestWatchStreamCatalogAcrossDatacenters(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 1, "translate_wan_addrs = true", func(f *Federation) {
		leader := f.DC(2).Leader()
		for _, n := range append(f.DC(1).Running(), f.DC(2).Running()...) {
			for query, row := range map[string]string{
				"service=web&passing": "service=web n/web%2F1", "node=N": "node=N n", "nodes&filter=Node==N": "nodes n",
				"services&filter=Node==N": "services web", "checks=passing&filter=Node==N": "checks=passing n/c",
				"node-checks=N": "node-checks=N n/c", "service-checks=web": "service-checks=web n/c",
			} {
				s := openWatchStream(n, query+"&dc=dc2", "")
				s.expect("synced")
				writeForWatch(leader, "PUT", "/v1/catalog/register", watchedInstance)
				text := s.expect("put " + row)
				if strings.Contains(text, `"Address"`) && strings.Contains(text, `"Address":"192.0.2.1"`) != (n.cluster == f.DC(1)) {
					t.Errorf("wrong address at %s: %s", n.Name, text)
				}
				other := openWatchStream(n.cluster.Leader(), query+"&dc=dc2", s.lastID)
				other.expect("synced")
				other.cancel()
				writeForWatch(leader, "PUT", "/v1/catalog/deregister", `{"Node": "N"}`)
				s.expect("delete " + row)
				s.cancel()
			}
		}
	})
}

func TestWatchStreamEndsInPartitionAndResumes(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		c.Leader().Put("unchanged", "1")
		for _, n := range c.Running() {
			if n == c.Leader() {
				continue
			}
			leader, s := c.Leader(), openWatchStream(n, "key=k&key=unchanged", "")
			s.expect("put key=unchanged unchanged", "synced")
			id := s.lastID
			c.Cut(n)
			leader.Put("k", "1")
			c.Sleep(time.Minute)
			s.expect("error 500")
			c.Heal()
			c.WaitStable()
			c.Eventually("reads succeed", func() bool { return n.Request("GET", "/v1/kv/k", "").OK() })
			s = openWatchStream(n, "key=unchanged&key=k", id)
			s.expect("put key=k k", "synced")
			c.Sleep(5 * time.Second) // the RPC stream's reconnect backoff
			writeForWatch(c.Leader(), "DELETE", "/v1/kv/k", "")
			s.expect("delete key=k k")
			s.cancel()
		}
	})
}

func TestWatchStreamFollowsSnapshotRestore(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, "", func(c *Cluster) {
		leader := c.Leader()
		leader.Put("a", "1")
		snapshot := leader.Get("/v1/snapshot")
		for _, n := range c.Running() {
			leader.Put("a", "2")
			leader.Put("b", "2")
			s := openWatchStream(n, "prefix", "")
			s.expect("put prefix a", "put prefix b", "synced")
			writeForWatch(leader, "PUT", "/v1/snapshot", snapshot)
			s.expect("put prefix a", "delete prefix b")
			s.cancel()
		}
	})
}
