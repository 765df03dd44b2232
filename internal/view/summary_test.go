package view_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
)

// hiding denies the names of one resource that contain "secret".
type hiding struct {
	acl.Authorizer
	resource acl.Resource
}

func (h hiding) Allow(resource acl.Resource, name string, access acl.Access) bool {
	return resource != h.resource || (access != acl.ReadAll && !strings.Contains(name, "secret"))
}
func (h hiding) ID() string { return fmt.Sprint("hiding ", h.resource) }

// withSummaries runs a test on a deployment with both summaries. The tokens "key", "node" and "service" hide secrets of that kind.
func withSummaries(t *testing.T, test func(d *deployment)) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeployment(t, 0)
		hidden := map[string]acl.Resource{"key": acl.Key, "node": acl.Node, "service": acl.Service}
		for _, v := range d.agents {
			view.HandleList(v, catalog.ServicesQuery, (&catalog.Service{}).Services())
			view.Handle(v, kv.KeysQuery, (&kv.Service{}).Keys)
			v.Resolve = func(ctx context.Context, token string) (acl.Authorizer, error) {
				if resource, ok := hidden[token]; ok {
					return hiding{acl.AllowAll(), resource}, nil
				}
				return d.resolve(ctx, token)
			}
		}
		test(d)
	})
}

func (d *deployment) apply(commands ...state.Command) {
	for _, c := range commands {
		succeed(d.log.Apply(d.t.Context(), c))
	}
	synctest.Wait()
}

func instanceOn(node, service string, port int) *catalog.Register {
	return &catalog.Register{Node: node, Address: "10.0.0.1", Service: &catalog.Instance{ID: service, Service: service, Port: port}}
}

func keyWith(key, value string) *kv.Put { return &kv.Put{Key: key, Value: []byte(value)} }

func inDC1(token string) view.Options {
	return view.Options{Header: rpc.Header{Token: token, Datacenter: "dc1"}}
}

// blockEverywhere repeats a plain and a cached blocking query on every agent. The returned function checks whether the index of
// each has moved since its last call.
func blockEverywhere[A comparable, R any](d *deployment, q rpc.Query[A, R], token string, args A) func(step string, want bool) {
	moved := make([]atomic.Bool, 2*len(d.agents))
	for i := range moved {
		opts := inDC1(token)
		opts.Cached = i%2 == 1
		opts.MinIndex = succeed(view.Read(d.t.Context(), d.agents[i/2], q, &opts, args)).Result.Index()
		go func() {
			for d.t.Context().Err() == nil {
				got, err := view.Read(d.t.Context(), d.agents[i/2], q, &opts, args)
				if err != nil {
					return
				}
				moved[i].Store(got.Result.Index() > opts.MinIndex)
				opts.MinIndex = got.Result.Index()
			}
		}()
	}
	synctest.Wait()
	return func(step string, want bool) {
		d.t.Helper()
		synctest.Wait()
		for i := range moved {
			if got := moved[i].Swap(false); got != want {
				d.t.Errorf("%s, %+v, token %q, agent %d, cached %t: moved = %t", step, args, token, i/2, i%2 == 1, got)
			}
		}
	}
}

func TestServiceListIndexFollowsInstances(t *testing.T) {
	withSummaries(t, func(d *deployment) {
		d.apply(instanceOn("n1", "web", 80), instanceOn("n1", "secret", 1), instanceOn("secret", "web", 1))
		watchers := map[string]func(string, bool){
			"all":     blockEverywhere(d, catalog.ServicesQuery, "", catalog.Services{}),
			"filter":  blockEverywhere(d, catalog.ServicesQuery, "", catalog.Services{Filter: "ServicePort == 80"}),
			"node":    blockEverywhere(d, catalog.ServicesQuery, "node", catalog.Services{}),
			"service": blockEverywhere(d, catalog.ServicesQuery, "service", catalog.Services{}),
		}
		failing := instanceOn("n1", "web", 80)
		failing.Checks = []*catalog.Check{{CheckID: "c", ServiceID: "web", Status: catalog.Critical}}
		var deploy batch
		for i := range 100 {
			deploy.commands = append(deploy.commands, instanceOn(fmt.Sprint("m", i), "secret", 1))
		}
		for _, step := range []struct {
			name    string
			command state.Command
			woken   string
		}{
			{"second instance", instanceOn("n2", "web", 80), "all filter node service"},
			{"same registration", instanceOn("n2", "web", 80), ""},
			{"check result", failing, ""},
			{"node metadata", &catalog.Register{Node: "n1", Address: "10.0.0.1", NodeMeta: map[string]string{"a": "b"}}, ""},
			{"hidden service", instanceOn("n1", "secret", 2), "all node"},
			{"many hidden instances at once", deploy, "all node"},
			{"hidden node", instanceOn("secret", "web", 2), "all service"},
			{"instance leaves the filter", instanceOn("n2", "web", 81), "all filter node service"},
			{"instance outside the filter", instanceOn("n2", "web", 82), "all node service"},
			{"instance removed", &catalog.Deregister{Node: "n2", ServiceID: "web"}, "all node service"},
			{"hidden instance removed", &catalog.Deregister{Node: "m1"}, "all node"},
		} {
			d.apply(step.command)
			for name, expect := range watchers {
				expect(step.name, strings.Contains(step.woken, name))
			}
		}
	})
}

// A batch applies several commands in one commit.
type batch struct {
	state.Command // for the encoding, which a local log does not use
	commands      []state.Command
}

func (b batch) Apply(tx *state.Tx) (any, error) {
	for _, c := range b.commands {
		succeed(c.Apply(tx))
	}
	return nil, nil
}

// peerImport stores an instance of the peer "far".
type peerImport struct {
	state.Command
	node, status string
	port         int
}

func (p peerImport) Apply(tx *state.Tx) (any, error) {
	meta := map[string]string{}
	for i := range 20 { // the order of a map must not matter
		meta[fmt.Sprint(i)] = "x"
	}
	catalog.PutPeerEntry(tx, "far", &catalog.Entry{
		Node:    &catalog.Node{Node: p.node},
		Service: &catalog.Instance{Node: p.node, ID: "web", Service: "web", Port: p.port, Meta: meta},
		Checks:  []*catalog.Check{{CheckID: "c", Status: p.status}},
	})
	return nil, nil
}

func TestPeerServiceListIndexFollowsInstances(t *testing.T) {
	withSummaries(t, func(d *deployment) {
		d.apply(peerImport{node: "n1", status: catalog.Passing, port: 80})
		expect := blockEverywhere(d, catalog.ServicesQuery, "", catalog.Services{Peer: "far"})
		d.apply(peerImport{node: "n2", status: catalog.Passing, port: 80})
		expect("second instance", true)
		d.apply(peerImport{node: "n2", status: catalog.Critical, port: 80})
		expect("check result", false)
		d.apply(peerImport{node: "n2", status: catalog.Critical, port: 81})
		expect("new port", true)
	})
}

func TestKeyListIndexFollowsKeys(t *testing.T) {
	withSummaries(t, func(d *deployment) {
		d.apply(keyWith("app/dir/a", "1"), keyWith("app/dir/secret", "1"))
		flat := blockEverywhere(d, kv.KeysQuery, "key", kv.Keys{Prefix: "app/"})
		folders := blockEverywhere(d, kv.KeysQuery, "key", kv.Keys{Prefix: "app/", Separator: "/"})
		for _, step := range []struct {
			name    string
			command state.Command
			want    bool
		}{
			{"new value", keyWith("app/dir/a", "2"), true},
			{"same value", keyWith("app/dir/a", "2"), false},
			{"deeper key", keyWith("app/dir/b", "1"), true},
			{"older key deleted", &kv.Delete{Key: "app/dir/a"}, true},
			{"tombstones reaped", &kv.ReapTombstones{UpTo: 1000}, false},
			{"hidden key", keyWith("app/dir/secret", "2"), false},
			{"other prefix", keyWith("apq", "1"), false},
		} {
			d.apply(step.command)
			flat(step.name, step.want)
			folders(step.name, step.want)
		}
	})
}

func TestSummaryIndexSurvivesFailoverAndRestore(t *testing.T) {
	withSummaries(t, func(d *deployment) {
		write := func(i int) { d.apply(instanceOn("n1", "web", i), keyWith("a", fmt.Sprint(i))) }
		write(1)
		services := blockEverywhere(d, catalog.ServicesQuery, "", catalog.Services{})
		keys := blockEverywhere(d, kv.KeysQuery, "", kv.Keys{})
		expect := func(step string, want bool) {
			time.Sleep(4 * time.Second) // streams reconnect
			services(step, want)
			keys(step, want)
		}
		for server, changed := range []bool{true, false, true} {
			for _, l := range d.links {
				l.disconnect()
			}
			synctest.Wait()
			if changed {
				write(2 + server)
			}
			for _, l := range d.links {
				l.reconnect(server % 2)
			}
			expect(fmt.Sprint("partition ", server), changed)
		}
		d.restore()
		expect("restore", true)
		write(9)
		expect("write after a restore", true)
	})
}

func TestIndexChangeSendsNoRows(t *testing.T) {
	withSummaries(t, func(d *deployment) {
		long := strings.Repeat("x", 30)
		for i := range 500 {
			d.apply(instanceOn("n1", fmt.Sprint("web", i), 1), keyWith(fmt.Sprint(long, i), "1"))
		}
		services := blockEverywhere(d, catalog.ServicesQuery, "", catalog.Services{})
		keys := blockEverywhere(d, kv.KeysQuery, "", kv.Keys{})
		for _, l := range d.links {
			l.received.Store(0)
		}
		d.apply(instanceOn("n1", "web0", 2), keyWith(long+"0", "2"))
		services("new port", true)
		keys("new value", true)
		for i, l := range d.links {
			if n := l.received.Load(); n > 1500 { // the stream's message, and the fetch of each next blocking query
				t.Errorf("link %d carried %d bytes", i, n)
			}
		}
		for i, v := range d.agents {
			if got := succeed(view.Read(d.t.Context(), v, kv.KeysQuery, new(inDC1("")), kv.Keys{})).Value(); len(got.Keys) != 500 {
				t.Errorf("agent %d has %d keys", i, len(got.Keys))
			}
		}
	})
}

func TestSubscribersAndOlderAgentsFollowSummaryContent(t *testing.T) {
	withSummaries(t, func(d *deployment) {
		d.apply(instanceOn("n1", "web", 1), keyWith("a", "1"))
		var deliveries, messages atomic.Int64
		for _, v := range d.agents {
			go view.Subscribe(d.t.Context(), v, catalog.ServicesQuery, inDC1(""), catalog.Services{},
				func(view.Answer[catalog.ServiceTags]) { deliveries.Add(1) })
			if v.Log != nil {
				older := &view.Request{Query: kv.KeysQuery.Name, Args: succeed(rpc.Append(nil, &kv.Keys{}))}
				go v.Stream(d.t.Context(), inDC1("").Header, older, func(p *view.Response) error {
					messages.Add(1)
					if p.Body == nil {
						t.Errorf("an older agent got %+v", p)
					}
					return nil
				})
			}
		}
		synctest.Wait()
		deliveries.Store(0)
		messages.Store(0)
		d.apply(instanceOn("n1", "web", 2), keyWith("a", "2"))
		d.apply(instanceOn("n1", "db", 1), keyWith("b", "1"))
		if deliveries.Load() != 5 || messages.Load() != 3 {
			t.Errorf("one change of content caused %d deliveries on 5 agents, and %d messages from 3 servers", deliveries.Load(), messages.Load())
		}
	})
}

func TestKeyListEqualsFreshEvaluation(t *testing.T) {
	withSummaries(t, func(d *deployment) {
		args := kv.Keys{Separator: "/"}
		for range 60 {
			step := d.disturb()
			time.Sleep(4 * time.Second) // streams reconnect
			synctest.Wait()
			want, _, _ := (&kv.Service{}).Keys(d.log.DB().Read(), d.policy.Load(), &args)
			for i, v := range d.agents {
				opts := inDC1("limited")
				opts.Cached = oneOf(d, true, false)
				got := succeed(view.Read(d.t.Context(), v, kv.KeysQuery, &opts, args)).Value()
				if !slices.Equal(got.Keys, want.Keys) || (!opts.Cached && got.Filtered != want.Filtered) {
					d.t.Fatalf("%s, agent %d: got %+v, want %+v", step, i, got, want)
				}
			}
		}
	})
}

// The agent's index is above the servers' after a rebuild. Consul servers send no applied index.
func TestSummaryIndexFollowsServerWithLowerIndex(t *testing.T) {
	for _, consul := range []bool{false, true} {
		source := &fixedSource{Body: succeed(rpc.Append(nil, &kv.KeyList{Keys: []string{"a"}}))}
		agent := view.New(view.Config{Source: source, Datacenter: "dc1"})
		t.Cleanup(agent.Stop)
		view.Handle(agent, kv.KeysQuery, nil)
		var got []uint64
		for i, index := range []uint64{100, 5, 6, 6, 200} {
			source.Index = index
			source.Version.Server = uint64(i + 1)
			if !consul {
				source.Applied = index
			}
			got = append(got, succeed(view.Read(t.Context(), agent, kv.KeysQuery, &view.Options{}, kv.Keys{})).Result.Index())
		}
		if want := []uint64{100, 100, 101, 101, 200}; !slices.Equal(got, want) {
			t.Errorf("Consul %t: got the indexes %v, want %v", consul, got, want)
		}
	}
}
