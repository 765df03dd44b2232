package testcluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/tier"
)

// lookup returns the response code of an address query, and the first address if there is one.
func lookup(n *Node, name string) string {
	n.cluster.Helper()
	query, err := new(dns.Msg).SetQuestion(name+".consul.", dns.TypeA).Pack()
	if err != nil {
		n.cluster.Fatal(err)
	}
	var reply dns.Msg
	if err := reply.Unpack(n.ExchangeDNS(n.cluster.Context(), query)); err != nil {
		n.cluster.Fatal(err)
	}
	if len(reply.Answer) == 0 {
		return dns.RcodeToString[reply.Rcode]
	}
	return reply.Answer[0].(*dns.A).A.String()
}

// offerService registers an instance at 192.0.2.1.
func offerService(c *Cluster, service string) {
	c.Helper()
	body := fmt.Sprintf(`{"Node": "app", "Address": "192.0.2.1", "Service": {"Service": %q}}`, service)
	if a := c.Leader().Request("PUT", "/v1/catalog/register", body); !a.OK() {
		c.Fatalf("%d %s", a.Status, a.Body)
	}
	c.Sleep(time.Second) // until the followers have it
}

// defineFailover creates a prepared query for the service db.
func defineFailover(c *Cluster, name string, datacenters ...string) {
	c.Helper()
	body := fmt.Sprintf(`{"Name": %q, "Service": {"Service": "db", "Failover": {"Datacenters": ["%s"]}}}`, name, strings.Join(datacenters, `", "`))
	if a := c.Leader().Request("POST", "/v1/query", body); !a.OK() {
		c.Fatalf("%d %s", a.Status, a.Body)
	}
}

// A failover target without a leader serves exactly those callers that accept a stale read.
func TestFailoverUsesCallersConsistencyMode(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 2, 1, "", func(f *Federation) {
		offerService(f.DC(2), "db")
		defineFailover(f.DC(1), "db", "dc2")
		lost := f.DC(2).Follower()
		lost.Crash()
		f.DC(2).Sleep(20 * time.Second)
		for _, n := range f.DC(1).Running() {
			if got := lookup(n, "db.query"); got != "192.0.2.1" {
				t.Errorf("%s: DNS responds with %s", n.Name, got)
			}
			for mode, want := range map[string]bool{"stale": true, "max_stale=1h": true, "max_stale=5s": false, "": false, "consistent": false} {
				if a := n.Request("GET", "/v1/query/db/execute?"+mode, ""); !a.OK() || strings.Contains(a.Body, "192.0.2.1") != want {
					t.Errorf("%s with %q: %d %s", n.Name, mode, a.Status, a.Body)
				}
			}
		}
		lost.Start()
	})
}

// DNS says that a name does not exist only if a failover target has said so, or none is known. HTTP returns an empty result.
func TestFailoverToUnavailableDatacenters(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(f *Federation, target *Node){
		"cut off": func(f *Federation, target *Node) { f.DC(2).Cut(target) },
		"one-way partition": func(f *Federation, target *Node) {
			for _, n := range append(f.DC(1).Running(), f.DC(3).Running()...) {
				f.Net.CutOneWay(target.Addr, n.Addr)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			Federate(t, 3, 1, 1, "", func(f *Federation) {
				offerService(f.DC(2), "db")
				want := map[string]string{"dc2": "SERVFAIL", "dc9-dc2": "SERVFAIL", "dc2-dc3": "NXDOMAIN", "dc9": "NXDOMAIN"}
				for query := range want {
					defineFailover(f.DC(1), query, strings.Split(query, "-")...)
				}
				fault(f, f.DC(2).Leader())
				for range 2 { // before and after gossip marks the server as failed
					for _, n := range f.DC(1).Running() {
						for query, code := range want {
							if got := lookup(n, query+".query"); got != code {
								t.Errorf("%s: DNS responds to %s with %s, want %s", n.Name, query, got, code)
							}
							if a := n.Request("GET", "/v1/query/"+query+"/execute", ""); !a.OK() || !strings.Contains(a.Body, `"Nodes":[]`) {
								t.Errorf("%s: %s: %d %s", n.Name, query, a.Status, a.Body)
							}
						}
					}
					f.DC(1).Sleep(3 * time.Minute)
				}
				f.Net.HealAll()
				f.WaitStable()
				for _, n := range f.DC(1).Running() {
					f.DC(1).Eventually("the name resolves", func() bool { return lookup(n, "dc2.query") == "192.0.2.1" })
				}
			})
		})
	}
}

// The first lookup of a name opens a stream. It must find the one server that is left, while gossip still lists the others.
func TestFirstLookupSkipsDeadRemoteServers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for survivor := range 3 {
		Federate(t, 2, 3, 1, "", func(f *Federation) {
			const names = 12
			for i := range names {
				offerService(f.DC(2), fmt.Sprint("s", i))
			}
			servers := f.DC(2).servers()
			lost := []*Node{servers[(survivor+1)%3], servers[(survivor+2)%3]}
			for _, n := range lost {
				n.Kill()
			}
			slow := map[*Node]int{}
			for i := range names {
				for _, n := range f.DC(1).Running() {
					start := time.Now()
					got := lookup(n, fmt.Sprintf("s%d.service.dc2", i))
					if time.Since(start) > time.Second {
						slow[n]++
					}
					if got != "192.0.2.1" || slow[n] > len(lost) { // each failure has to be detected once
						t.Errorf("%s, with only %s left: lookup %d gets %s, and %d were slow", n.Name, servers[survivor].Name, i, got, slow[n])
					}
				}
				f.DC(1).Sleep(time.Second)
			}
			for _, n := range lost {
				n.Start()
			}
		})
	}
}
