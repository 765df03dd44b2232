//go:build e2e

package crash

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"sync"
	"testing"
)

// An item is a key or service that one client rewrites with increasing sequence numbers. Each value contains the marker
// "<item>#<seq>;", which identifies the write in the WAL.
type item struct {
	name    string
	lastSeq int // highest sequence number used; numbers are never reused
	acked   int // sequence number of the last acknowledged write
	sent    int // sequence number of the last write sent; its outcome is unknown unless it equals acked
}

var markerPattern = regexp.MustCompile(`((?:put|cas|del|agent|catalog)/\d+/\d+)#(\d+);`)

func (i *item) marker(n int) string { return fmt.Sprintf("%s#%d;", i.name, n) }

// A writeKind is a type of write request. Its write function reports whether the write was acknowledged. An error fails the test.
type writeKind struct {
	name  string
	write func(s *server, i *item, n int) (acked bool, err error)
}

func writeKinds() []writeKind {
	return []writeKind{{"put", put}, {"cas", cas}, {"del", putAndDelete}, {"agent", agentRegister}, {"catalog", catalogRegister}}
}

// send sends a PUT request and reports whether it was acknowledged. A connection failure is not an error, because the server may
// have been killed.
func send(s *server, path, body string) (bool, string, error) {
	r, err := s.Do(context.Background(), "PUT", path, body)
	if r.Status == 0 {
		return false, "", nil
	}
	return err == nil, r.Body, err
}

func put(s *server, i *item, n int) (bool, error) {
	acked, _, err := send(s, "/v1/kv/"+i.name, i.marker(n))
	return acked, err
}

func cas(s *server, i *item, n int) (bool, error) {
	var found []struct{ ModifyIndex uint64 }
	r, _ := s.Do(context.Background(), "GET", "/v1/kv/"+i.name, "")
	if r.Status == 0 {
		return false, nil
	}
	index := uint64(0)
	if json.Unmarshal([]byte(r.Body), &found) == nil && len(found) == 1 {
		index = found[0].ModifyIndex
	}
	acked, resp, err := send(s, fmt.Sprintf("/v1/kv/%s?cas=%d", i.name, index), i.marker(n))
	if acked && resp != "true\n" && resp != "true" {
		return false, fmt.Errorf("%s has a single writer, but cas=%d was rejected: %s", i.name, index, resp)
	}
	return acked, err
}

// putAndDelete writes the key if n is odd and deletes it if n is even.
func putAndDelete(s *server, i *item, n int) (bool, error) {
	if n%2 == 1 {
		return put(s, i, n)
	}
	return s.Call("DELETE", "/v1/kv/"+i.name, nil, nil) == nil, nil
}

func serviceJSON(i *item, n int, name string) string {
	return fmt.Sprintf(`{"ID":%q,%q:"s","Port":%d,"Meta":{"mark":%q}}`, i.name, name, 1+n%60000, i.marker(n))
}

func agentRegister(s *server, i *item, n int) (bool, error) {
	acked, _, err := send(s, "/v1/agent/service/register", serviceJSON(i, n, "Name"))
	return acked, err
}

func catalogRegister(s *server, i *item, n int) (bool, error) {
	acked, _, err := send(s, "/v1/catalog/register", fmt.Sprintf(`{"Node":"other","Address":"10.0.0.1","Service":%s}`, serviceJSON(i, n, "Service")))
	return acked, err
}

// A client writes its items in round-robin order.
type client struct {
	kind  writeKind
	items []*item
	next  int
}

const clientsPerKind, itemsPerClient = 3, 8

func newClients() []*client {
	var clients []*client
	for _, k := range writeKinds() {
		for c := range clientsPerKind {
			cl := &client{kind: k}
			for i := range itemsPerClient {
				cl.items = append(cl.items, &item{name: fmt.Sprintf("%s/%d/%d", k.name, c, i)})
			}
			clients = append(clients, cl)
		}
	}
	return clients
}

// load writes from all clients until ctx is canceled or the server exits.
func load(ctx context.Context, t *testing.T, s *server, clients []*client) {
	var wg sync.WaitGroup
	for _, c := range clients {
		wg.Go(func() {
			for ctx.Err() == nil {
				i := c.items[c.next%len(c.items)]
				c.next++
				i.lastSeq++
				i.sent = i.lastSeq
				acked, err := c.kind.write(s, i, i.sent)
				if err != nil {
					t.Error(err)
				}
				if !acked {
					return
				}
				i.acked = i.sent
			}
		})
	}
	wg.Wait()
}

// readSeqs returns the sequence number that the server has for each item.
func readSeqs(t *testing.T, s *server) map[string]int {
	t.Helper()
	found := map[string]int{}
	collect := func(text string) {
		for _, m := range markerPattern.FindAllStringSubmatch(text, -1) {
			n, _ := strconv.Atoi(m[2])
			found[m[1]] = max(found[m[1]], n)
		}
	}
	for _, prefix := range []string{"put/", "cas/", "del/"} {
		var entries []struct{ Value []byte }
		s.get(t, "/v1/kv/"+prefix+"?recurse", &entries)
		for _, e := range entries {
			collect(string(e.Value))
		}
	}
	type instance struct{ Meta map[string]string }
	agentServices, catalogNode := map[string]instance{}, struct{ Services []instance }{}
	s.get(t, "/v1/agent/services", &agentServices)
	for _, i := range agentServices {
		collect(i.Meta["mark"])
	}
	s.get(t, "/v1/catalog/node-services/other", &catalogNode)
	for _, i := range catalogNode.Services {
		collect(i.Meta["mark"])
	}
	return found
}

// checkSeqs checks that each item has its last acknowledged or last sent sequence number, and makes that number the baseline for
// the next round.
func checkSeqs(t *testing.T, found map[string]int, clients []*client) {
	t.Helper()
	for _, c := range clients {
		for _, i := range c.items {
			n := found[i.name]
			if c.kind.name == "del" && n == 0 { // deleted or never written
				for _, even := range []int{i.acked, i.sent} {
					if even%2 == 0 {
						n = even
					}
				}
			}
			if n != i.acked && n != i.sent {
				t.Errorf("%s is at %d, but %d was acknowledged and %d was sent last", i.name, n, i.acked, i.sent)
			}
			i.acked, i.sent = n, n
		}
	}
}
