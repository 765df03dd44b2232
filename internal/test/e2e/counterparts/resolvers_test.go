//go:build e2e && linux

package counterparts

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/proccluster"
)

const (
	dnsPage      = "docs/guides/dns.md"
	resolverAddr = "127.0.0.1:53"
	// manyInstances do not fit into a UDP response with the usual EDNS size of 1,232 bytes.
	manyInstances = 120
)

func TestUnbound(t *testing.T) {
	if !isolated(t) {
		return
	}
	agent := startDNSAgent(t)
	// As on Debian, Unbound has a trust anchor, so it validates DNSSEC. Its root server is a local address without a listener.
	config := `server:
  interface: 127.0.0.1
  username: ""
  chroot: ""
  directory: "."
  pidfile: ""
  use-syslog: no
  trust-anchor-signaling: no
  trust-anchor: ". DS 1 8 2 ` + strings.Repeat("0", 64) + `"
stub-zone:
  name: "."
  stub-addr: 127.0.0.2
` + blockUnder(t, dnsPage, "### Unbound")
	dir := saveFiles(t, map[string]string{"unbound.conf": config})
	startProgram(t, proccluster.Command{Path: "unbound", Args: []string{"-d", "-c", "unbound.conf"}, Dir: dir}, listening(resolverAddr))
	checkForwarding(t, agent)

	// Unbound asks the agent over UDP, also for a TCP client, and retries over TCP only if the response has the truncation flag.
	for _, kind := range []uint16{dns.TypeA, dns.TypeSRV} {
		if got := resolve(t, "tcp", "many.service.consul.", kind); len(got.Answer) == 0 || len(got.Answer) >= manyInstances || got.Truncated {
			t.Errorf("%s: %d records, truncated %t; the manual says that some are silently missing", dns.TypeToString[kind], len(got.Answer), got.Truncated)
		}
	}
	agent.Set(map[string]any{"dns_config": map[string]any{"enable_truncate": true}})
	proccluster.Must(t, agent.WriteConfig())
	proccluster.Must(t, agent.Call("PUT", "/v1/agent/reload", nil, nil))
	checkFullList(t, "many.service.dc1.consul.") // another name, which Unbound has not cached
}

func TestCoreDNS(t *testing.T) {
	if !isolated(t) {
		return
	}
	agent := startDNSAgent(t)
	dir := saveFiles(t, map[string]string{"Corefile": blockUnder(t, dnsPage, "### CoreDNS")})
	startProgram(t, proccluster.Command{Path: "coredns", Dir: dir}, listening(resolverAddr))
	checkForwarding(t, agent)
	checkFullList(t, "many.service.consul.")
}

// startDNSAgent starts an agent on the default DNS port, with one instance of "web" and manyInstances of "many".
func startDNSAgent(t *testing.T) *proccluster.Agent {
	c := proccluster.New(t, proccluster.Config{Servers: 1})
	agent := c.Server(0)
	agent.Ports["dns"] = 8600
	c.Start()
	registerInstance(t, agent, "web", "10.0.0.1", "passing")
	for i := range manyInstances {
		registerInstance(t, agent, "many", fmt.Sprintf("10.0.1.%d", i+1), "passing")
	}
	return agent
}

func registerInstance(t *testing.T, agent *proccluster.Agent, service, address, status string) {
	t.Helper()
	body := fmt.Sprintf(`{"Node": "host", "Address": "10.9.9.9", "Service": {"ID": %[2]q, "Service": %[1]q, "Address": %[2]q, "Port": 80, "Tags": ["v1"]},
		"Check": {"Name": %[2]q, "ServiceID": %[2]q, "Status": %[3]q}}`, service, address, status)
	proccluster.Must(t, agent.Call("PUT", "/v1/catalog/register", body, nil))
}

func resolve(t *testing.T, network, name string, kind uint16) *dns.Msg {
	t.Helper()
	client := dns.Client{Net: network, Timeout: proccluster.Timeout}
	response, _, err := client.Exchange(new(dns.Msg).SetQuestion(name, kind), resolverAddr)
	proccluster.Must(t, err)
	return response
}

// summarize returns the response code, followed by the data of each answer.
func summarize(response *dns.Msg) string {
	parts := []string{dns.RcodeToString[response.Rcode]}
	for _, record := range response.Answer {
		parts = append(parts, strings.TrimPrefix(record.String(), record.Header().String()))
	}
	return strings.Join(parts, " ")
}

// checkForwarding resolves the manual's name forms over UDP and TCP, and checks that a change of health gets through the resolver.
func checkForwarding(t *testing.T, agent *proccluster.Agent) {
	for _, network := range []string{"udp", "tcp"} {
		for _, query := range []struct {
			name string
			kind uint16
			want string
		}{
			{"web.service.consul.", dns.TypeA, "NOERROR 10.0.0.1"},
			{"web.service.consul.", dns.TypeAAAA, "NOERROR"},
			{"web.service.consul.", dns.TypeSRV, "NOERROR 1 1 80 0a000001.addr.dc1.consul."},
			{"v1.web.service.consul.", dns.TypeA, "NOERROR 10.0.0.1"},
			{"web.service.dc1.consul.", dns.TypeA, "NOERROR 10.0.0.1"},
			{"_web._tcp.service.consul.", dns.TypeSRV, "NOERROR 1 1 80 0a000001.addr.dc1.consul."},
			{"_web._v1.service.consul.", dns.TypeSRV, "NOERROR 1 1 80 0a000001.addr.dc1.consul."},
			{"0a000001.addr.dc1.consul.", dns.TypeA, "NOERROR 10.0.0.1"},
			{"host.node.consul.", dns.TypeA, "NOERROR 10.9.9.9"},
			{"missing.service.consul.", dns.TypeA, "NXDOMAIN"},
		} {
			if got := summarize(resolve(t, network, query.name, query.kind)); got != query.want {
				t.Errorf("%s %s over %s: got %q, want %q", query.name, dns.TypeToString[query.kind], network, got, query.want)
			}
		}
		for _, change := range [][2]string{{"critical", "NXDOMAIN"}, {"passing", "NOERROR 10.0.0.1"}} {
			registerInstance(t, agent, "web", "10.0.0.1", change[0])
			proccluster.Eventually(t, "the resolver follows the "+change[0]+" check over "+network, func() error {
				if got := summarize(resolve(t, network, "web.service.consul.", dns.TypeA)); got != change[1] {
					return fmt.Errorf("got %q, want %q", got, change[1])
				}
				return nil
			})
		}
	}
}

// checkFullList checks that TCP returns each instance of "many" once.
func checkFullList(t *testing.T, name string) {
	t.Helper()
	for _, kind := range []uint16{dns.TypeA, dns.TypeSRV} {
		var records []string
		for _, record := range resolve(t, "tcp", name, kind).Answer {
			records = append(records, record.String())
		}
		slices.Sort(records)
		if got := len(slices.Compact(records)); got != manyInstances {
			t.Errorf("%s %s over TCP: got %d distinct records, want %d", name, dns.TypeToString[kind], got, manyInstances)
		}
	}
}
