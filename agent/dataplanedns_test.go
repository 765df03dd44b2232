package agent

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/proto-public/pbdns"
	"github.com/miekg/dns"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"lictor/agent/audit"
	"lictor/catalog"
)

// podDNS is a server with ACLs, without a DNS port, whose own DNS and default tokens may read everything.
type podDNS struct {
	*aclAgent
	client   pbdns.DNSServiceClient
	protocol pbdns.Protocol
}

const readCatalog = `node_prefix "" { policy = "read" } service_prefix "" { policy = "read" } `

func startPodDNS(t *testing.T, hcl ...string) *podDNS {
	port := freePort(t)
	s := startManaged(t, t.TempDir(), append(hcl, fmt.Sprintf(`ports { dns = -1 grpc = %d }
		acl { tokens { dns = %q default = %[2]q } }`, port, management))...)
	conn, err := grpc.NewClient(fmt.Sprint("127.0.0.1:", port), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	p := &podDNS{&aclAgent{testAgent: s}, pbdns.NewDNSServiceClient(conn), pbdns.Protocol_PROTOCOL_UDP}
	p.register("web", "10.6.6.6", 1)
	return p
}

func (p *podDNS) register(service, address string, instances int) {
	for i := range instances {
		id := fmt.Sprint(service, i)
		r := &catalog.Register{Node: "pods", Address: "10.0.0.1", Service: &catalog.Instance{ID: id, Service: service, Address: address, Port: 1000 + i}}
		if _, err := p.server.Raft.Apply(p.t.Context(), r); err != nil {
			p.t.Fatal(err)
		}
	}
}

// query fails the test on any gRPC error.
func (p *podDNS) query(token, name string, kind uint16) *dns.Msg {
	p.t.Helper()
	ctx := metadata.AppendToOutgoingContext(p.t.Context(), "x-consul-namespace", "default", "x-consul-partition", "default", "x-consul-token", token)
	packet, _ := new(dns.Msg).SetQuestion(name, kind).Pack()
	resp, err := p.client.Query(ctx, &pbdns.QueryRequest{Msg: packet, Protocol: p.protocol})
	var m dns.Msg
	if err != nil || m.Unpack(resp.GetMsg()) != nil {
		p.t.Fatalf("%s: %x, %v", name, resp.GetMsg(), err)
	}
	if p.protocol == pbdns.Protocol_PROTOCOL_UDP && len(resp.GetMsg()) > dns.MinMsgSize {
		p.t.Errorf("%s: %d bytes over UDP", name, len(resp.GetMsg()))
	}
	return &m
}

func TestPodDNSUsesItsOwnToken(t *testing.T) {
	p := startPodDNS(t)
	p.register("large", "10.6.6.6", 600) // is sampled
	p.register("alias", "web.service.consul", 1)
	p.must("POST", "/v1/query", `{"Name": "find", "Service": {"Service": "web"}}`)
	p.must("POST", "/v1/query", `{"Name": "find-large", "Service": {"Service": "large"}}`)
	reader, accessor := p.token(readCatalog, 0)
	other, _ := p.token(`node_prefix "" { policy = "read" } service "alias" { policy = "read" }`, 0)
	check := func(token string, want bool) {
		t.Helper()
		for _, name := range []string{"web.service", "large.service", "alias.service", "find.query", "find-large.query"} {
			if m := p.query(token, name+".consul.", dns.TypeA); strings.Contains(m.String(), "10.6.6.6") != want {
				t.Errorf("token %q: want an address: %v, got\n%v", token, want, m)
			}
		}
	}
	for range 2 {
		check(reader, true)
		for _, token := range []string{"", unknownID, other} {
			check(token, false)
		}
	}
	if p.dnsToken.Gauge() != 0 {
		t.Error("a pod's token counts as a problem of the agent's DNS token")
	}
	if m := p.query(reader, "large.service.consul.", dns.TypeSRV); len(m.Answer) != 3 {
		t.Errorf("%d records over UDP, want udp_answer_limit", len(m.Answer))
	}
	p.protocol = pbdns.Protocol_PROTOCOL_TCP
	if m := p.query(reader, "large.service.consul.", dns.TypeSRV); len(m.Answer) < 100 {
		t.Errorf("%d records over TCP", len(m.Answer))
	}
	check(reader, true)
	p.must("DELETE", "/v1/acl/token/"+accessor, "")
	check(reader, false)
	p.must("PUT", "/v1/acl/token/00000000-0000-0000-0000-000000000002", `{"Policies": [{"Name": "p1"}]}`)
	check("", true)
	if _, err := p.client.Query(t.Context(), &pbdns.QueryRequest{}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("an empty message: %v", err)
	}
}

func TestPodDNSIsRecorded(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.json")
	p := startPodDNS(t, auditHCL(path))
	reader, accessor := p.token(readCatalog, 0)
	p.query(reader, "web.service.consul.", dns.TypeA)
	p.eventually("the audit log has the query", func() bool {
		return slices.ContainsFunc(records(t, path), func(e audit.Event) bool {
			return e.Request.Endpoint == "web.service.consul." && e.Auth.Accessor == accessor && strings.HasPrefix(e.Request.RemoteAddr, "127.0.0.1:")
		})
	})
	p.eventually("lictor top has the token", func() bool { return strings.Contains(p.must("GET", "/v1/operator/top", ""), accessor) })
	p.eventually("the metrics have the query", func() bool {
		p.query(reader, "web.service.consul.", dns.TypeA)
		return strings.Contains(p.must("GET", "/v1/agent/metrics", ""), "dns.domain_query")
	})
}

func TestLimitedPodDNSIsRefused(t *testing.T) {
	for name, hcl := range map[string]string{"default quota": "", "rate limit": `limits { request_limits { mode = "enforcing" source_read_rate = 1 } }`} {
		t.Run(name, func(t *testing.T) {
			p := startPodDNS(t, hcl)
			reader, _ := p.token(readCatalog, 0)
			if hcl == "" {
				p.must("PUT", "/v1/operator/quota/all", `{"Mode": "enforce", "AccessorID": "*", "MaxReadRate": 1}`)
			}
			var n int
			p.eventually("a query is refused", func() bool {
				n++
				m := p.query(reader, fmt.Sprint("job-", n, ".service.consul."), dns.TypeA)
				if m.Rcode != dns.RcodeRefused && m.Rcode != dns.RcodeNameError {
					t.Fatal(m)
				}
				return m.Rcode == dns.RcodeRefused
			})
		})
	}
}

func TestPodDNSWithoutLeader(t *testing.T) {
	const autopilot = `autopilot { server_stabilization_time = "1ms" } `
	p := startPodDNS(t, autopilot)
	reader, _ := p.token(readCatalog, 0)
	second, err := newTestAgent(t, serverHCL(t, t.TempDir()), withACLs, autopilot,
		fmt.Sprintf(`node_name = "n2" bootstrap = false retry_join = ["127.0.0.1:%d"]`, p.Cfg.Network.Ports.SerfLAN))
	if err != nil {
		t.Fatal(err)
	}
	if err := second.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { second.Stop() })
	p.eventually("both servers vote", func() bool {
		return strings.Count(p.must("GET", "/v1/operator/raft/configuration", ""), `"Voter":true`) == 2
	})
	second.Stop()
	p.eventually("there is no leader", func() bool { return !p.server.Raft.Status().KnownLeader })
	if m := p.query(reader, "web.service.consul.", dns.TypeA); len(m.Answer) != 1 {
		t.Error(m)
	}
}
