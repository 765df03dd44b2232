//go:build e2e && linux

package outside

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/foundation/pki"
	"lictor/internal/test/kit/proccluster"
)

type object = map[string]any

// A host is the agent under test, and the parties around it. Only the test's goroutine may stage, break or repair a party.
type host struct {
	t      *testing.T
	agent  *proccluster.Agent
	others []*proccluster.Agent // the other servers of a cluster
	dir    string
	shares []*fuseServer

	// All mocks share one self-signed certificate, which the agent trusts.
	certPEM, keyPEM string
	cert            tls.Certificate

	breaks, repairs []func()
	names           int
}

func newHost(t *testing.T) *host {
	proccluster.Must(t, proccluster.EnableLoopback())
	h := &host{t: t, dir: t.TempDir()}
	h.createCertificate()
	h.agent = h.newServer("agent")
	h.agent.Set(object{"enable_debug": true, "enable_script_checks": true})
	h.agent.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + h.dir, "SSL_CERT_FILE=" + h.write("ca.pem", h.certPEM)}
	// Each request has a new connection, as that of another program would, and leaves none behind.
	h.agent.HTTP.Transport = &http.Transport{DisableKeepAlives: true}
	return h
}

func (h *host) must(err error) {
	h.t.Helper()
	proccluster.Must(h.t, err)
}

func (h *host) newServer(name string) *proccluster.Agent {
	return proccluster.NewAgent(h.t, name, object{"server": true, "bootstrap_expect": 1, "performance": object{"raft_multiplier": 1}})
}

func (h *host) createCertificate() {
	key, keyPEM, err := pki.NewKey()
	h.must(err)
	template := &x509.Certificate{SerialNumber: pki.NewSerial(), Subject: pkix.Name{CommonName: "mock"}, NotBefore: time.Now().Add(-time.Hour),
		NotAfter: time.Now().AddDate(1, 0, 0), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, DNSNames: []string{remoteName},
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature}
	h.keyPEM = keyPEM
	h.certPEM, err = pki.Sign(template, template, key.Public(), key)
	h.must(err)
	h.cert, err = tls.X509KeyPair([]byte(h.certPEM), []byte(keyPEM))
	h.must(err)
}

// name returns a name that no other call returns.
func (h *host) name() string {
	h.names++
	return fmt.Sprint("n", h.names)
}

// write creates a file in the host's directory, and returns its path.
func (h *host) write(name, content string) string {
	path := filepath.Join(h.dir, name)
	h.must(os.WriteFile(path, []byte(content), 0o600))
	return path
}

// setenv sets a variable of the agent.
func (h *host) setenv(name, value string) { h.agent.Env = append(h.agent.Env, name+"="+value) }

// onFault registers how to break a party and how to repair it. The calls alternate. A party that is broken at the end of the
// test is repaired then.
func (h *host) onFault(breakIt, repair func()) {
	broken := false
	repairOnce := func() {
		if broken {
			broken = false
			repair()
		}
	}
	h.breaks = append(h.breaks, func() {
		breakIt()
		broken = true
	})
	h.repairs = append(h.repairs, repairOnce)
	h.t.Cleanup(repairOnce)
}

func (h *host) breakParties() {
	for _, f := range h.breaks {
		f()
	}
}

func (h *host) repairParties() {
	for _, f := range h.repairs {
		f()
	}
}

// startAgents starts the agent as the only server, or as the leader of three.
func (h *host) startAgents(cluster bool) {
	if cluster {
		h.others = []*proccluster.Agent{h.newServer("second"), h.newServer("third")}
	}
	all := append([]*proccluster.Agent{h.agent}, h.others...)
	for _, a := range all {
		if cluster {
			a.Set(object{"bootstrap_expect": 3, "retry_join": proccluster.Addrs("serf_lan", all...), "performance": object{"raft_multiplier": 5}})
		}
		h.must(a.Start())
	}
	for _, a := range all {
		h.must(a.WaitReady())
	}
	if cluster {
		h.must(h.makeLeader(h.agent))
	}
	// A new leader registers itself before it starts its tasks, which the baseline must include.
	h.must(h.agent.Await(proccluster.Timeout, proccluster.True(h.agent.IsLeader)))
}

// makeLeader transfers the leadership to a server, and waits until that accepts a write.
func (h *host) makeLeader(a *proccluster.Agent) error {
	var self struct{ Config struct{ NodeID string } }
	if err := a.Call("GET", "/v1/agent/self", nil, &self); err != nil {
		return err
	}
	return proccluster.Poll(3*promptLimit, proccluster.Every(pause, func() error {
		if !a.IsLeader() {
			err := a.Call("POST", "/v1/operator/raft/transfer-leader?id="+self.Config.NodeID, nil, nil)
			return errors.Join(fmt.Errorf("%s is not the leader", a.Name), err)
		}
		return a.Put("leader", a.Name)
	}))
}

// within sends a request to the agent, and gives up after limit.
func (h *host) within(limit time.Duration, method, path, body string) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	_, err := h.agent.Do(ctx, method, path, body)
	return err
}

// unrelatedWork does what needs no outside party.
func (h *host) unrelatedWork() error {
	for _, r := range [][3]string{
		{"PUT", "/v1/agent/service/register", `{"Name": "unrelated", "Check": {"TTL": "1m"}}`},
		{"PUT", "/v1/agent/check/pass/service:unrelated"},
		{"PUT", "/v1/agent/service/deregister/unrelated"},
		{"PUT", "/v1/kv/unrelated", time.Now().String()},
	} {
		if err := h.within(promptLimit, r[0], r[1], r[2]); err != nil {
			return err
		}
	}
	return h.resolve("udp", "agent.node.consul.")
}

// resolve asks the agent for the address of a name.
func (h *host) resolve(network, name string) error {
	r, _, err := (&dns.Client{Net: network, Timeout: promptLimit}).Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), h.agent.Addr("dns"))
	if err == nil && len(r.Answer) == 0 {
		err = fmt.Errorf("no address for %s: %s", name, dns.RcodeToString[r.Rcode])
	}
	return err
}

// advances returns work that calls trigger, which may be nil, and succeeds if count then changes within wait.
func advances(count func() int64, wait time.Duration, trigger func() error) work {
	return work{try: func() error {
		before := count()
		if trigger != nil {
			if err := trigger(); err != nil {
				return err
			}
		}
		return proccluster.Poll(wait, proccluster.Every(pause/4, func() error {
			if count() == before {
				return errors.New("nothing has reached the party")
			}
			return nil
		}))
	}}
}
