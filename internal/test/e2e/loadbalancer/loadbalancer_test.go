//go:build e2e && linux

package loadbalancer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"lictor/internal/test/kit/proccluster"
)

const (
	instances = 6
	ttl       = 5 * time.Second
)

func TestHealthyInstancesStayInDNS(t *testing.T) {
	_, servers := startDatacenter(t, "127.0.0.", 0)
	agent := newClient(t, startHAProxy(t, servers, "retries 3", "option redispatch 1", "default-server check inter 500ms")).Agent()
	application := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer application.Close()

	var background sync.WaitGroup
	defer background.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	firstCtx, stopFirst := context.WithCancel(ctx)
	defer stopFirst()
	for i := range instances {
		id := fmt.Sprint("web-", i)
		proccluster.Must(t, agent.ServiceRegister(&api.AgentServiceRegistration{ID: id, Name: "web", Address: fmt.Sprint("127.0.1.", i+1), Port: 80,
			Checks: api.AgentServiceChecks{
				{CheckID: id, TTL: ttl.String(), Status: api.HealthPassing},
				{CheckID: id + "-http", HTTP: application.URL, Interval: "1s"},
			}}))
		until := ctx
		if i == 0 {
			until = firstCtx
		}
		background.Go(func() { sendHeartbeats(until, t, agent, id) })
	}
	awaitInstances(t, servers, instances)

	watchCtx, stopWatching := context.WithCancel(ctx)
	var watchers sync.WaitGroup
	var answers atomic.Int64
	for _, s := range servers {
		watchers.Go(func() {
			for ; watchCtx.Err() == nil; time.Sleep(20 * time.Millisecond) {
				if n, err := resolve(s); err == nil && n != instances {
					t.Errorf("%s answers with %d of %d instances", s.Addr("dns"), n, instances)
					return
				} else if err == nil {
					answers.Add(1)
				}
			}
		})
	}
	func() {
		defer watchers.Wait()
		defer stopWatching()
		for _, s := range servers { // one of them is the leader
			s.Kill()
			time.Sleep(2 * ttl)
			proccluster.Must(t, s.Start())
			awaitHealthy(t, servers)
		}
	}()
	t.Logf("%d complete DNS answers", answers.Load())
	if answers.Load() == 0 {
		t.Error("no DNS query was answered")
	}

	stopFirst()
	awaitInstances(t, servers, instances-1)
}

// sendHeartbeats never registers again, so a 404 would lose the instance.
func sendHeartbeats(ctx context.Context, t *testing.T, agent *api.Agent, id string) {
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		var status api.StatusError
		if err := agent.UpdateTTL(id, "", api.HealthPassing); errors.As(err, &status) && status.Code < 500 {
			t.Errorf("heartbeat of %s: %v", id, err)
		}
	}
}

// resolve returns the number of instances in a server's DNS answer. A server that is down or answers SERVFAIL is an error.
func resolve(s *proccluster.Agent) (int, error) {
	reply, _, err := (&dns.Client{Net: "tcp"}).Exchange(new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA), s.Addr("dns"))
	if err != nil {
		return 0, err
	}
	if reply.Rcode == dns.RcodeServerFailure {
		return 0, errors.New("SERVFAIL")
	}
	return len(reply.Answer), nil
}

func awaitInstances(t *testing.T, servers []*proccluster.Agent, want int) {
	t.Helper()
	for _, s := range servers {
		proccluster.Eventually(t, "DNS has the instances", func() error {
			n, err := resolve(s)
			if err == nil && n != want {
				err = fmt.Errorf("%s answers with %d instances, want %d", s.Addr("dns"), n, want)
			}
			return err
		})
	}
}
