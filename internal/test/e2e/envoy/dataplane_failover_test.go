//go:build e2e && linux

package envoy

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/adsclient"
	"lictor/internal/test/kit/envoyproc"
	"lictor/internal/test/kit/proccluster"
)

// The pods can know the other two servers only from the first.
func TestDataplaneServerIsKilled(t *testing.T) {
	t.Parallel()
	c := startPodCluster(t, nil)
	victim := c.Leader()
	_, web := c.startPair(victim)
	victim.Kill()
	must(t, httpRequests().once(web.dial))
	c.denialArrives(c.other(victim), web)
}

func TestDataplaneServerLeaves(t *testing.T) {
	t.Parallel()
	c := startPodCluster(t, nil)
	victim := c.Follower()
	api, web := c.startPair(victim)
	c.leave(victim)
	c.awaitFailure("this server is leaving", api, web)
	must(t, httpRequests().once(web.dial))
	c.denialArrives(c.other(victim), web)
}

func (c *podCluster) leave(server *proccluster.Agent) {
	c.t.Helper()
	must(c.t, server.Call("PUT", "/v1/agent/leave", nil, nil))
	_, err := server.Wait(proccluster.Timeout)
	must(c.t, err)
}

// The last server sends the pods away, and they return because no other server answers. Then they keep their DNS.
func TestDataplaneQuorumIsLost(t *testing.T) {
	t.Parallel()
	c := startPodCluster(t, nil)
	survivor := c.Server(0)
	api, web := c.startPair(survivor)
	requests := startLoad(t, web.dial, httpRequests())
	c.Server(1).Kill()
	c.Server(2).Kill()
	must(t, c.resolvesAPI(web))
	c.awaitFailure("this server is outdated", api, web)
	for _, p := range []*pod{api, web} {
		eventually(t, "the pod and its Envoy return", proccluster.True(func() bool {
			return p.Status().Server == hostOf(survivor) && c.sum(p.envoy, connected) == 1
		}))
		must(t, c.resolvesAPI(p))
	}
	for end := time.Now().Add(35 * time.Second); time.Now().Before(end); time.Sleep(10 * pause) { // a pod without a watch would leave again
		must(t, c.resolvesAPI(web))
	}
	requests.stop()
	must(t, httpRequests().once(web.dial))

	must(t, c.Server(1).Start())
	must(t, c.Server(2).Start())
	c.denialArrives(survivor, web)
}

// With eight registered proxies, a server keeps at most three pods. So seven pods need all three servers.
func TestDataplanePodsSpreadAfterRollingRestart(t *testing.T) {
	t.Parallel()
	c := startPodCluster(t, object{"performance": object{}}) // the defaults, with load balancing
	var pods []*pod
	for i := range 7 {
		pods = append(pods, c.startLightPod(fmt.Sprint("job", i), c.Server(0)))
	}
	direct := c.startDirectEnvoy(c.Server(0))
	for _, s := range c.Servers {
		c.awaitAllServers(pods...)
		must(t, s.Stop())
		eventually(t, "the pods are on other servers", proccluster.True(func() bool {
			counts := podsByServer(pods)
			return counts[hostOf(s)]+counts[""] == 0
		}))
		must(t, s.Start())
		must(t, s.WaitReady())
	}
	eventually(t, "the direct Envoy is connected", func() error { return atLeast(c.sum(direct, connected), 1) })
	streams := c.streamsOf(direct)
	t.Logf("pods after the restart: %v", podsByServer(pods))
	must(t, proccluster.Poll(2*proccluster.Timeout, func() error {
		counts := podsByServer(pods)
		for server, n := range counts {
			if server == "" || n > 3 {
				return fmt.Errorf("the pods are not spread out: %v", counts)
			}
		}
		return nil
	}))
	c.requireSameStream(direct, streams)
}

func podsByServer(pods []*pod) map[string]int {
	counts := map[string]int{}
	for _, p := range pods {
		counts[p.Status().Server]++
	}
	return counts
}

// startLightPod starts a pod with an xDS client that reconnects, in place of Envoy.
func (c *podCluster) startLightPod(service string, server *proccluster.Agent) *pod {
	c.t.Helper()
	p := c.register(service, server).withToken(c.newToken(service))
	node := c.connect(p).GetNodeName()
	ads, err := p.ServeADS()
	must(c.t, err)
	var running sync.WaitGroup
	c.t.Cleanup(running.Wait)
	running.Go(func() {
		for ctx := c.t.Context(); ctx.Err() == nil; time.Sleep(10 * pause) {
			_ = adsclient.Dial(ctx, c.t, adsclient.Options{Target: ads, ID: p.options.ProxyID, Node: node}).Until(func() bool { return false })
		}
	})
	return p
}

// startDirectEnvoy starts an Envoy that has its own connection to a server.
func (c *podCluster) startDirectEnvoy(server *proccluster.Agent) *envoyproc.Envoy {
	c.t.Helper()
	id := c.register("direct", server).options.ProxyID
	agent := *server
	agent.API = server.WithToken(c.newToken("direct").SecretID)
	eventually(c.t, "the server has the token", func() error { return agent.Call("GET", "/v1/acl/token/self?stale", nil, nil) })
	return envoyproc.Start(c.t, &agent, id, "-node-name="+podNode, "-grpc-addr=https://"+server.Addr("grpc_tls"), "-grpc-ca-file="+c.caFile)
}

func (c *podCluster) sum(e *envoyproc.Envoy, pattern string) uint64 {
	c.t.Helper()
	sum, err := e.Sum(pattern)
	must(c.t, err)
	return sum
}

// streamsOf returns how many xDS streams a direct Envoy has opened.
func (c *podCluster) streamsOf(e *envoyproc.Envoy) uint64 {
	c.t.Helper()
	n := c.sum(e, `^cluster\.local_agent\.upstream_rq_total$`)
	must(c.t, atLeast(n, 1))
	return n
}

func (c *podCluster) requireSameStream(e *envoyproc.Envoy, before uint64) {
	c.t.Helper()
	if now := c.streamsOf(e); now != before || c.sum(e, connected) != 1 {
		c.t.Errorf("the direct Envoy lost its stream: it has opened %d, and had opened %d", now, before)
	}
}
