package dnsserver

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/miekg/dns"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/catalog/preparedquery"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
)

// A queryFixture serves prepared queries from a local catalog. It also fakes datacenter dc2, which has the service "remote".
type queryFixture struct {
	*testing.T
	*preparedquery.Manager
	views *view.Views
	dns   *Server
	calls int // to other datacenters
}

// runQueryTest runs test on a server and on a client agent.
func runQueryTest(t *testing.T, settings Settings, test func(b *queryFixture)) {
	for _, isServer := range []bool{true, false} {
		t.Run(map[bool]string{true: "server", false: "client"}[isServer], func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &queryFixture{T: t}
				log, err := state.NewLocal(10, slices.Concat(kv.Tables(), coordinate.Tables(), catalog.Tables(), session.Tables(), preparedquery.Tables())...)
				if err != nil {
					t.Fatal(err)
				}
				entries := &catalog.Service{Log: log, Datacenter: "dc1", Distance: coordinate.Distance}
				b.Manager = &preparedquery.Manager{Log: log, Catalog: entries, Datacenter: "dc1", Remotes: b}
				b.views = view.New(view.Config{Log: log, Datacenter: "dc1"})
				defer b.views.Stop()
				b.handleQueries()
				if !isServer {
					source := &fakeServers{Views: b.views}
					source.connect()
					b.views = view.New(view.Config{Source: source, Datacenter: "dc1"})
					defer b.views.Stop()
					b.handleQueries()
				}
				b.dns = New(Config{Lookup: FromViews(b.views, "n2", b), Datacenter: "dc1", Settings: settings})
				defer b.dns.Stop()
				test(b)
			})
		})
	}
}

func (b *queryFixture) handleQueries() {
	view.HandleList(b.views, catalog.ServiceHealthQuery, b.Catalog.ServiceHealth())
	view.Handle(b.views, preparedquery.ExecuteQuery, b.Execute)
	view.HandleList(b.views, preparedquery.InstancesQuery, b.Instances())
	view.Handle(b.views, preparedquery.OriginQuery, b.Origin)
}

func (*queryFixture) Nearest() []string { return []string{"dc2"} }

func (b *queryFixture) Search(_ context.Context, dc, _ string, s *preparedquery.Search) (*preparedquery.Response, error) {
	b.calls++
	r := &preparedquery.Response{Service: s.Service.Service, Datacenter: dc, DNS: s.DNS}
	if s.Service.Service == "remote" {
		r.Nodes = []*catalog.Entry{{Node: &catalog.Node{Node: "far", Address: "10.8.8.8", Datacenter: dc}, Service: &catalog.Instance{Service: "remote", Port: 88}}}
	}
	return r, nil
}

// Call implements rpc.Caller for the failover RPC.
func (b *queryFixture) Call(ctx context.Context, _ rpc.Header, _ string, args, reply any) error {
	found, err := b.ExecuteFailover(ctx, acl.AllowAll(), args.(*preparedquery.FailoverRequest))
	*reply.(**preparedquery.Response) = found
	return err
}

// register registers a service instance and a node check.
func (b *queryFixture) register(service, node, address, status string) {
	b.Helper()
	port := 8000 + int(node[1]-'0')
	for _, r := range []catalog.Register{
		{Node: node, Address: address, NodeMeta: map[string]string{"rack": node}, Service: &catalog.Instance{ID: service, Service: service, Port: port, Tags: []string{node}}},
		{Node: node, Address: address, SkipNodeUpdate: true, Check: &catalog.Check{Node: node, CheckID: "c", Name: "c", Status: status}},
	} {
		if _, err := b.Catalog.Register(b.Context(), acl.AllowAll(), &r); err != nil {
			b.Fatal(err)
		}
	}
	synctest.Wait()
}

func (b *queryFixture) define(q preparedquery.Query) {
	b.Helper()
	if _, err := b.Create(b.Context(), acl.AllowAll(), &preparedquery.Set{Query: q}); err != nil {
		b.Fatal(err)
	}
	synctest.Wait()
}

func (b *queryFixture) expect(name, qtype string, want ...string) {
	b.Helper()
	for range 2 {
		if got := responseLines(ask(b.T, b.dns, question(name, qtype), false)); !cmp.Equal(got, want) {
			b.Errorf("%s %s: %s", name, qtype, cmp.Diff(want, got))
		}
	}
}

var missing = []string{"NXDOMAIN aa", "N consul. 0 IN SOA ns.consul. hostmaster.consul. 1 3600 600 86400 0"}

func TestPreparedQueries(t *testing.T) {
	settings := Defaults()
	settings.ServiceTTL = map[string]time.Duration{"web": 3 * time.Second, "*": 2 * time.Second}
	runQueryTest(t, settings, func(b *queryFixture) {
		b.register("web", "n1", "10.0.0.1", catalog.Passing)
		b.register("web", "n2", "10.0.0.2", catalog.Warning)
		b.register("db", "n3", "10.0.0.3", catalog.Critical)
		b.define(preparedquery.Query{Name: "q", Service: preparedquery.Service{Service: "web"}, DNS: preparedquery.DNS{TTL: "17s"}})
		b.define(preparedquery.Query{Name: "healthy", Service: preparedquery.Service{Service: "web", OnlyPassing: true}})
		b.define(preparedquery.Query{Name: "db", Service: preparedquery.Service{Service: "db"}})
		b.define(preparedquery.Query{Name: "sick", Service: preparedquery.Service{Service: "db", IgnoreCheckIDs: []string{"c"}}})
		b.define(preparedquery.Query{Name: "at.", Template: preparedquery.Template{Type: preparedquery.PrefixMatch, Regexp: `^at\.(\w+)\.(\w+)$`},
			Service: preparedquery.Service{Service: "${match(1)}", Tags: []string{"${match(2)}"}}})

		both := []string{"NOERROR aa", "A q.query.consul. 17 IN A 10.0.0.1", "A q.query.consul. 17 IN A 10.0.0.2"}
		b.expect("q.query.consul", "A", both...)
		b.expect("q.query.consul", "AAAA", "NOERROR aa", missing[1])
		b.expect("Q.query.DC1.consul", "A", "NOERROR aa", "A Q.query.DC1.consul. 17 IN A 10.0.0.1", "A Q.query.DC1.consul. 17 IN A 10.0.0.2")
		targets := func(name string) []string {
			return []string{"NOERROR aa", "A " + name + ". 17 IN SRV 1 1 8001 n1.node.dc1.consul.", "A " + name + ". 17 IN SRV 1 1 8002 n2.node.dc1.consul.",
				"X n1.node.dc1.consul. 17 IN A 10.0.0.1", "X n1.node.dc1.consul. 17 IN TXT \"rack=n1\"",
				"X n2.node.dc1.consul. 17 IN A 10.0.0.2", "X n2.node.dc1.consul. 17 IN TXT \"rack=n2\""}
		}
		b.expect("q.query.consul", "SRV", targets("q.query.consul")...)
		b.expect("_q._tcp.query.consul", "SRV", targets("_q._tcp.query.consul")...)
		b.expect("healthy.query.consul", "A", "NOERROR aa", "A healthy.query.consul. 3 IN A 10.0.0.1")
		b.expect("healthy.query.consul", "ANY", "NOERROR aa", "A healthy.query.consul. 3 IN A 10.0.0.1")
		b.expect("healthy.query.consul", "TXT", "NOERROR aa", "A healthy.query.consul. 3 IN A 10.0.0.1")
		b.expect("sick.query.consul", "A", "NOERROR aa", "A sick.query.consul. 2 IN A 10.0.0.3")
		b.expect("at.web.n2.query.consul", "A", "NOERROR aa", "A at.web.n2.query.consul. 3 IN A 10.0.0.2")
		for _, name := range []string{"db.query.consul", "none.query.consul", "at.web.n3.query.consul", "at.web.query.consul", "q.query.dc9.consul"} {
			b.expect(name, "A", missing...)
			b.expect(name, "SRV", missing...)
		}

		b.register("web", "n2", "10.0.0.2", catalog.Critical)
		b.expect("q.query.consul", "A", both[:2]...)
		b.register("web", "n2", "10.0.0.2", catalog.Passing)
		b.expect("q.query.consul", "A", both...)
	})
}

func TestSRVNameOfQueryWithDots(t *testing.T) {
	runQueryTest(t, Defaults(), func(b *queryFixture) {
		b.register("web", "n1", "10.0.0.1", catalog.Passing)
		b.register("db", "n2", "10.0.0.2", catalog.Passing)
		b.define(preparedquery.Query{Name: "web.v2", Service: preparedquery.Service{Service: "web"}})
		b.define(preparedquery.Query{Name: "web.v2.east", Service: preparedquery.Service{Service: "web"}})
		expect := func(name, node string) {
			b.Helper()
			b.expect(name, "SRV", "NOERROR aa", "A "+name+". 0 IN SRV 1 1 800"+node+" n"+node+".node.dc1.consul.",
				"X n"+node+".node.dc1.consul. 0 IN A 10.0.0."+node, "X n"+node+".node.dc1.consul. 0 IN TXT \"rack=n"+node+"\"")
		}
		expect("_web.v2._tcp.query.consul", "1")
		expect("_web.v2.east._udp.query.dc1.consul", "1")
		for _, name := range []string{"_web.v3._tcp", "web.v2._tcp", "_web.v2.tcp", "_web.v2"} {
			b.expect(name+".query.consul", "SRV", missing...)
		}

		// A template for all names matches the literal name, and finds no instances for it.
		b.define(preparedquery.Query{Template: preparedquery.Template{Type: preparedquery.PrefixMatch}, Service: preparedquery.Service{Service: "${name.full}"}})
		expect("_web.v2._tcp.query.consul", "1")

		b.define(preparedquery.Query{Name: "_web.v2._tcp", Service: preparedquery.Service{Service: "db"}})
		expect("_web.v2._tcp.query.consul", "2")
	})
}

func TestQuerySortsByDistance(t *testing.T) {
	settings := Defaults()
	runQueryTest(t, settings, func(b *queryFixture) {
		var coordinates []*coordinate.Entry
		for i := range 9 {
			node := fmt.Sprintf("n%d", i+1)
			b.register("web", node, "10.0.0."+node[1:], catalog.Passing)
			coordinates = append(coordinates, &coordinate.Entry{Node: node, Coord: &coordinate.Coordinate{Vec: []float64{float64(i) / 10, 0, 0, 0, 0, 0, 0, 0}, Error: 1}})
		}
		if _, err := b.Log.Apply(b.Context(), &coordinate.BatchUpdate{Entries: coordinates}); err != nil {
			b.Fatal(err)
		}
		for name, near := range map[string]string{"named": "n9", "agent": preparedquery.NearAgent, "ip": preparedquery.NearIP} {
			b.define(preparedquery.Query{Name: name, Service: preparedquery.Service{Service: "web", Near: near}})
		}
		order := func(name, subnet string, from net.Addr) string {
			b.Helper()
			m := question(name+".query.consul", "A")
			m.SetEdns0(4096, false)
			if subnet != "" {
				m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 32, Address: net.ParseIP(subnet).To4()}}
			}
			packet, err := m.Pack()
			if err != nil {
				b.Fatal(err)
			}
			var got dns.Msg
			if err := got.Unpack(b.dns.respond(withClient(b.Context(), from), packet, false)); err != nil {
				b.Fatal(err)
			}
			var all strings.Builder
			for _, rr := range got.Answer {
				a := rr.(*dns.A).A.To4()
				fmt.Fprint(&all, a[3])
			}
			return all.String()
		}
		udp := func(address string) net.Addr { return &net.UDPAddr{IP: net.ParseIP(address), Port: 5000} }
		for range 3 {
			for _, c := range []struct{ name, subnet, from, want string }{
				{"named", "", "10.0.0.1", "987654321"},
				{"agent", "10.0.0.9", "10.0.0.9", "213456789"}, // the agent is on n2, which is equally far from n1 and n3
				{"ip", "", "10.0.0.1", "123456789"},
				{"ip", "", "10.0.0.9", "987654321"},
				{"ip", "10.0.0.1", "10.0.0.9", "123456789"},
			} {
				got := order(c.name, c.subnet, udp(c.from))
				if c.name == "agent" {
					got, c.want = got[:1]+got[3:], c.want[:1]+c.want[3:]
				}
				if got != c.want {
					b.Errorf("%s from %s for %q: got %s, want %s", c.name, c.from, c.subnet, got, c.want)
				}
			}
			if got := order("ip", "192.0.2.1", udp("10.0.0.1")); len(got) != 9 {
				b.Errorf("for an unknown subnet: %s", got)
			}
		}
	})
}

func TestLongAnswersToPreparedQueries(t *testing.T) {
	settings := Defaults()
	settings.UDPAnswerLimit, settings.EnableTruncate = 0, true
	runQueryTest(t, settings, func(b *queryFixture) {
		for i := range 100 {
			b.register("many", fmt.Sprintf("n%03d", i), fmt.Sprintf("10.1.0.%d", i), catalog.Passing)
		}
		b.define(preparedquery.Query{Name: "many", Service: preparedquery.Service{Service: "many"}})
		for _, qtype := range []string{"A", "SRV"} {
			m := question("many.query.consul", qtype)
			got := ask(b.T, b.dns, m, false)
			if got.Compress = true; !got.Truncated || len(got.Answer) == 0 || got.Len() > minSize {
				b.Errorf("%s over UDP: %d answers, truncated %v, %d bytes", qtype, len(got.Answer), got.Truncated, got.Len())
			}
			if got := ask(b.T, b.dns, m, true); got.Truncated || len(got.Answer) != 100 {
				b.Errorf("%s over TCP: %d answers, truncated %v", qtype, len(got.Answer), got.Truncated)
			}
		}
	})
}

// Failover results are not cached, because remote changes are not tracked.
func TestFailoverOverDNS(t *testing.T) {
	runQueryTest(t, Defaults(), func(b *queryFixture) {
		failover := preparedquery.Failover{Datacenters: []string{"dc2"}}
		b.define(preparedquery.Query{Name: "remote", Service: preparedquery.Service{Service: "remote", Failover: failover}, DNS: preparedquery.DNS{TTL: "5s"}})
		b.define(preparedquery.Query{Name: "nowhere", Service: preparedquery.Service{Service: "nowhere", Failover: failover}})
		b.expect("remote.query.consul", "A", "NOERROR aa", "A remote.query.consul. 5 IN A 10.8.8.8")
		b.expect("remote.query.consul", "SRV", "NOERROR aa", "A remote.query.consul. 5 IN SRV 1 1 88 far.node.dc2.consul.", "X far.node.dc2.consul. 5 IN A 10.8.8.8")
		b.expect("nowhere.query.consul", "A", missing...)
		if b.calls != 6 {
			b.Errorf("6 queries made %d failover calls", b.calls)
		}
		b.register("remote", "n1", "10.0.0.1", catalog.Passing)
		b.expect("remote.query.consul", "A", "NOERROR aa", "A remote.query.consul. 5 IN A 10.0.0.1")
		if b.calls != 6 {
			b.Error("failed over despite a local instance")
		}
	})
}

// A remote query that fails over to the local datacenter returns LAN addresses.
func TestFailoverToLocalDatacenter(t *testing.T) {
	res := &resolution{Server: New(Config{Datacenter: "dc1"}), qtype: dns.TypeSRV, owner: "web.query.dc2.consul.", settings: &Settings{TranslateWANAddrs: true},
		name: name{domain: "consul.", datacenter: "dc2"}, scope: Scope{Datacenter: "dc2"}, reply: &reply{}}
	defer res.Stop()
	res.addQueryResult(&QueryResult{Datacenter: "dc1", Instances: []Instance{{Node: &catalog.Node{Node: "n", Datacenter: "dc1", Address: "10.0.0.1"},
		Service: Service{Port: 80, TaggedAddresses: map[string]catalog.ServiceAddress{"wan": {Address: "198.18.0.9", Port: 8080}}}}}})
	got := strings.ReplaceAll(fmt.Sprint(append(res.reply.groups[0].answer, res.reply.groups[0].extra...)), "\t", " ")
	if !strings.Contains(got, "SRV 1 1 80 n.node.dc1.consul.") || !strings.Contains(got, "A 10.0.0.1") {
		t.Error(got)
	}
}

func TestQueryShufflesEqualDistances(t *testing.T) {
	runQueryTest(t, Defaults(), func(b *queryFixture) {
		for _, node := range []string{"n1", "n2", "n3", "n4"} { // the agent is on n2
			b.register("web", node, "10.0.0."+node[1:], catalog.Passing)
		}
		b.register("db", "n5", "a.example.com", catalog.Passing)
		b.register("db", "n6", "b.example.com", catalog.Passing)
		b.register("db", "n7", "c.example.com", catalog.Passing)
		var coordinates []*coordinate.Entry
		for node, x := range map[string]float64{"n2": 0, "n5": 1, "n6": 1} {
			coordinates = append(coordinates, &coordinate.Entry{Node: node, Coord: &coordinate.Coordinate{Vec: []float64{x, 0, 0, 0, 0, 0, 0, 0}}})
		}
		if _, err := b.Log.Apply(b.Context(), &coordinate.BatchUpdate{Entries: coordinates}); err != nil {
			b.Fatal(err)
		}
		b.define(preparedquery.Query{Template: preparedquery.Template{Type: preparedquery.PrefixMatch},
			Service: preparedquery.Service{Service: "${name.full}", Near: preparedquery.NearAgent}})
		for _, c := range []struct {
			name, qtype    string
			position, want int // the number of different answers at that position
		}{{"web", "A", 0, 1}, {"web", "A", 1, 3}, {"web", "SRV", 0, 1}, {"web", "SRV", 1, 3}, {"db", "A", 0, 2}} {
			seen := map[string]bool{}
			for range 80 {
				seen[ask(b.T, b.dns, question(c.name+".query.consul", c.qtype), false).Answer[c.position].String()] = true
				time.Sleep(cacheTTL)
			}
			if len(seen) != c.want {
				b.Errorf("%+v: got %v", c, seen)
			}
		}
	})
}
