//go:build e2e && linux

package envoy

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"lictor/internal/test/kit/dataplaneclient"
	"lictor/internal/test/kit/proccluster"
)

func TestDataplaneServerIsCutOff(t *testing.T) {
	t.Parallel()
	c := startPodCluster(t, nil)
	victim := c.Follower()
	api, web := c.startPair(victim)
	direct := c.startDirectEnvoy(victim)
	streams := c.streamsOf(direct)
	c.cutOff(victim)
	c.denialArrives(c.other(victim), web)
	c.awaitFailure("this server is outdated", api, web)
	c.requireSameStream(direct, streams)
}

// Envoy retries on the victim before the pod has chosen another address. That stream must not stay open.
func TestDataplaneWithoutWatchLeavesCutOffServer(t *testing.T) {
	t.Parallel()
	c := startPodCluster(t, nil)
	victim := c.Follower()
	api := c.register("api", victim).withToken(c.newToken("api"))
	api.options.NoWatch, api.options.Others = true, []string{hostOf(c.other(victim))}
	c.launch(api)
	web := c.launch(c.register("web", c.other(victim)).withToken(c.newToken("web")))
	awaitAllowed(t, web.dial, httpRequests())
	c.cutOff(victim)
	c.denialArrives(c.other(victim), web)
	c.awaitFailure("ResourceExhausted", api)
}

// The load balancer sends only the first connection to the victim, so the pod must open another.
func TestDataplaneBehindLoadBalancerLeavesCutOffServer(t *testing.T) {
	t.Parallel()
	c := startPodCluster(t, nil)
	victim := c.Follower()
	api := c.register("api", victim).withToken(c.newToken("api"))
	api.options.NoWatch = true
	api.options.Address, api.options.Port = "127.0.0.1", startLoadBalancer(t, victim.Addr("grpc_tls"), c.other(victim).Addr("grpc_tls"))
	c.launch(api)
	web := c.launch(c.register("web", c.other(victim)).withToken(c.newToken("web")))
	awaitAllowed(t, web.dial, httpRequests())
	dnsProxy := &pod{options: web.options}
	dnsProxy.options.Address, dnsProxy.options.NoWatch = hostOf(victim), true
	c.connect(dnsProxy)
	c.cutOff(victim)
	c.denialArrives(c.other(victim), web)
	c.awaitFailure("ResourceExhausted", api)
	c.requireUnmoved(dnsProxy)
	must(t, c.resolvesAPI(dnsProxy))
}

// startLoadBalancer passes one connection to first, and all others to rest. It returns its port.
func startLoadBalancer(t *testing.T, first, rest string) int {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	pipe := func(to, from net.Conn) { io.Copy(to, from); to.Close() }
	go func() {
		for address := first; ; address = rest {
			client, err := l.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", address)
			if err != nil {
				client.Close()
				continue
			}
			go pipe(client, server)
			go pipe(server, client)
		}
	}()
	return l.Addr().(*net.TCPAddr).Port
}

func TestDataplanePodStartsOnCutOffServer(t *testing.T) {
	t.Parallel()
	c := startPodCluster(t, nil)
	victim := c.Follower()
	healthy := c.other(victim)
	known, unknown := c.register("api", victim).withToken(c.newToken("api")), c.newPod("web", victim).withToken(c.newToken("web"))
	must(t, victim.Call("GET", "/v1/catalog/nodes", nil, nil)) // it has applied those writes
	c.cutOff(victim)
	c.intend(healthy, "allow")
	c.addToCatalog(healthy, "web", unknown)
	unknown.Client = dataplaneclient.Start(t, unknown.options)
	c.launch(known)
	if _, err := unknown.Bootstrap(); !strings.Contains(fmt.Sprint(err), "this server is outdated") {
		t.Fatalf("the bootstrap call for a proxy that the server does not know returned %v", err)
	}
	unknown.options.Address = hostOf(healthy) // after its restart
	awaitAllowed(t, c.launch(unknown).dial, httpRequests())
}

// cutOff drops all packets between a server and the other servers. Pods and the test connect from 127.0.0.1, and still reach it.
func (c *podCluster) cutOff(server *proccluster.Agent) {
	c.t.Helper()
	for _, s := range c.Servers {
		if s == server {
			continue
		}
		for _, ends := range [][2]string{{hostOf(s), hostOf(server)}, {hostOf(server), hostOf(s)}} {
			_, err := proccluster.Command{Path: "iptables", Args: []string{"-w", "-A", "INPUT", "-s", ends[0], "-d", ends[1], "-j", "DROP"}}.Run()
			must(c.t, err)
		}
	}
}
