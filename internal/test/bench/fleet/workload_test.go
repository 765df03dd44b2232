//go:build bench && linux

package fleet

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/rpc"
	"lictor/internal/view"
	"lictor/internal/view/rowset"
	"lictor/kv"
)

// Each node runs one service instance. A tenth of the nodes run the popular services.
const (
	popularServices = 5
	smallSize       = 10 // instances of any other service, and keys under a prefix
	agentsPerPrefix = 100
	subscriptions   = 10 // per agent: a popular service, a KV prefix and small services
	sharedRules     = `node_prefix "" { policy = "read" } service_prefix "" { policy = "read" } key_prefix "config/" { policy = "read" }`
)

// A topic is a query that agents subscribe to.
type topic struct {
	name    string
	request []byte // an encoded view.Request
	rows    int
	empty   *version

	mu     sync.Mutex // guards writes
	writes []event
}

// An event is the submission of a write or the arrival of a result.
type event struct {
	index uint64
	at    time.Time
}

func newTopic(b *testing.B, name, query string, args any, newRow func() rowset.Value) *topic {
	encoded, err := rpc.Append(nil, args)
	check(b, err)
	request, err := (&view.Request{Query: query, Args: encoded, Deltas: true}).MarshalMsg(nil)
	check(b, err)
	return &topic{name: name, request: request, empty: &version{rows: rowset.Empty(&rowset.Format{New: newRow})}}
}

// A workload is the data set, with a seeded choice of subscriptions and changes.
type workload struct {
	random             *rand.Rand
	services, prefixes []*topic // popular services first
	serviceOf          []*topic // by node
}

func newWorkload(b *testing.B, agents int) *workload {
	w := &workload{random: rand.New(rand.NewPCG(1, 1))}
	popularNodes := agents / 10
	for node := range agents {
		i := node % popularServices
		if node >= popularNodes {
			i = popularServices + (node-popularNodes)/smallSize
		}
		if i == len(w.services) {
			name := fmt.Sprintf("service-%04d", i)
			w.services = append(w.services, newTopic(b, name, catalog.ServiceHealthQuery.Name, &catalog.ServiceHealth{Service: name},
				func() rowset.Value { return new(catalog.Entry) }))
		}
		w.services[i].rows++
		w.serviceOf = append(w.serviceOf, w.services[i])
	}
	for i := range agents / agentsPerPrefix {
		name := fmt.Sprintf("config/%d/", i)
		t := newTopic(b, name, kv.ListQuery.Name, &kv.List{Prefix: name}, func() rowset.Value { return new(kv.Entry) })
		t.rows = smallSize
		w.prefixes = append(w.prefixes, t)
	}
	return w
}

func nodeName(node int) string { return fmt.Sprintf("node-%05d", node) }

func nodeAddress(node int) string {
	return fmt.Sprintf("127.%d.%d.%d", 1+node>>16, node>>8&255, node&255)
}

// load writes the data set and returns one token per node.
func (w *workload) load(b *testing.B, s *server) []string {
	check(b, s.put("/v1/acl/policy", object{"Name": "shared", "Rules": sharedRules}, new(object)))
	parallel(b, len(w.prefixes)*smallSize, func(i int) error {
		return s.put(fmt.Sprint("/v1/kv/", w.prefixes[i/smallSize].name, i%smallSize), `"initial"`, new(bool))
	})
	tokens := make([]string, len(w.serviceOf))
	parallel(b, len(tokens), func(node int) error {
		var token struct{ SecretID string }
		err := s.put("/v1/acl/token", object{"Policies": []object{{"Name": "shared"}},
			"NodeIdentities": []object{{"NodeName": nodeName(node), "Datacenter": "dc1"}}}, &token)
		if err != nil {
			return err
		}
		tokens[node] = token.SecretID
		return s.put("/v1/catalog/register", object{"Node": nodeName(node), "Address": nodeAddress(node),
			"Service": object{"Service": w.serviceOf[node].name, "Port": 8080, "Tags": []string{"production", "v1"}},
			"Check":   w.healthCheck(node, "passing", `"initial"`)}, new(bool))
	})
	return tokens
}

func (w *workload) healthCheck(node int, status, output string) object {
	return object{"Node": nodeName(node), "CheckID": "ready", "Name": "ready", "ServiceID": w.serviceOf[node].name, "Status": status, "Output": output}
}

func (w *workload) pick(from []*topic) *topic { return from[w.random.IntN(len(from))] }

// subscribers returns the subscribers of all agents, with those of one agent next to each other.
func (w *workload) subscribers() (all []*subscriber) {
	for range w.serviceOf {
		for _, t := range w.nextTopics() {
			all = append(all, &subscriber{topic: t, current: t.empty})
		}
	}
	return all
}

// nextTopics chooses the subscriptions of one agent.
func (w *workload) nextTopics() []*topic {
	topics := []*topic{w.pick(w.services[:popularServices]), w.pick(w.prefixes)}
	for len(topics) < subscriptions {
		if t := w.pick(w.services[popularServices:]); !slices.Contains(topics, t) {
			topics = append(topics, t)
		}
	}
	return topics
}

// change returns the nth transaction operation. One in ten sets a key; the others update the check of a random node.
func (w *workload) change(n int) (*topic, object) {
	text := fmt.Sprint("change ", n)
	if n%10 == 0 {
		t := w.pick(w.prefixes)
		return t, object{"KV": object{"Verb": "set", "Key": fmt.Sprint(t.name, w.random.IntN(smallSize)), "Value": []byte(text)}}
	}
	node := w.random.IntN(len(w.serviceOf))
	return w.serviceOf[node], object{"Check": object{"Verb": "set", "Check": w.healthCheck(node, []string{"passing", "critical"}[n%2], text)}}
}

// run submits changes on a fixed schedule. Latency counts from the scheduled time, so a slow write hides no delay.
// It returns the time until each write was acknowledged.
func (w *workload) run(b *testing.B, servers []*server, rate, seconds int) []time.Duration {
	acks := make([]time.Duration, rate*seconds)
	var writes sync.WaitGroup
	start := time.Now()
	for n := range acks {
		due := start.Add(time.Duration(n) * time.Second / time.Duration(rate))
		time.Sleep(time.Until(due))
		t, op := w.change(n)
		writes.Go(func() {
			var response struct {
				Results [1]struct{ KV, Check struct{ ModifyIndex uint64 } }
			}
			err := servers[n%len(servers)].put("/v1/txn", []object{op}, &response)
			acks[n] = time.Since(due)
			index := max(response.Results[0].KV.ModifyIndex, response.Results[0].Check.ModifyIndex)
			if err != nil || index == 0 {
				b.Errorf("write %d: index %d, error %v", n, index, err)
				return
			}
			t.mu.Lock()
			defer t.mu.Unlock()
			t.writes = append(t.writes, event{index, due})
		})
	}
	writes.Wait()
	return acks
}
