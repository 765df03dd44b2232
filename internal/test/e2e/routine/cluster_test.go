//go:build e2e && linux

package routine

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

type role string

const (
	server role = "server"
	client role = "client"
)

type aclMode bool

const (
	withACLs    aclMode = true
	withoutACLs aclMode = false
)

// A cluster is a running datacenter. Call its methods from the test's goroutine.
type cluster struct {
	t                *testing.T
	dir              string
	acls             aclMode
	token            string // the management token
	servers, clients []*agent
	created          map[role]int
}

// An agent listens on the default ports of its own address. Its API and CLI have the management token.
type agent struct {
	*proccluster.Agent
	addr      string
	configDir string
	publicDir string // where the CLI finds the CA
	caFile    string // the roots that applications on this host trust
	// restarts is incremented when a restart begins and when it ends, so it is odd in between.
	restarts atomic.Int64
}

// newAgent adds an agent that is not configured or started yet.
func (c *cluster) newAgent(r role) *agent {
	c.created[r]++
	a := &agent{
		Agent:     proccluster.NewAgent(c.t, fmt.Sprintf("%s-%d", r, c.created[r])),
		addr:      fmt.Sprint("127.0.1.", c.created[server]+c.created[client]),
		configDir: c.t.TempDir(),
		publicDir: c.t.TempDir(),
	}
	a.caFile, a.Env = filepath.Join(a.publicDir, "ca.pem"), proccluster.Environ("LICTOR_PUBLIC_DIR="+a.publicDir)
	a.Settings, a.Flags = nil, []string{"-config-dir=" + a.configDir}
	if r == server {
		c.servers = append(c.servers, a)
	} else {
		c.clients = append(c.clients, a)
	}
	return a
}

func (a *agent) dataDir() string { return filepath.Join(a.WorkDir, "data") }

func (c *cluster) agents() []*agent { return slices.Concat(c.servers, c.clients) }

// connect sets up the API and CLI of a started agent, and waits until the agent is ready.
func (c *cluster) connect(a *agent) {
	a.API = c.newAPI(a, c.token)
	proccluster.Must(c.t, a.WaitReady())
}

// newAPI returns an HTTPS client with its own connections.
func (c *cluster) newAPI(a *agent, token string) *proccluster.API {
	api := proccluster.NewAPI("https://"+a.addr+":8501", nil)
	api.HTTP.Transport.(*http.Transport).DialTLSContext = func(ctx context.Context, _, _ string) (net.Conn, error) { return a.dialHTTPS(ctx) }
	return api.WithToken(token)
}

// dialHTTPS verifies the agent with the present content of its CA file.
func (a *agent) dialHTTPS(ctx context.Context) (*tls.Conn, error) {
	pem, err := os.ReadFile(a.caFile)
	if err != nil {
		return nil, err
	}
	dialer := tls.Dialer{Config: &tls.Config{RootCAs: x509.NewCertPool()}}
	dialer.Config.RootCAs.AppendCertsFromPEM(pem)
	conn, err := dialer.DialContext(ctx, "tcp", a.addr+":8501")
	if err != nil {
		return nil, err
	}
	return conn.(*tls.Conn), nil
}

// newToken creates a token with a policy of its own, and returns its secret. Without ACLs, it returns "".
func (c *cluster) newToken(name string, rules ...string) string {
	if !c.acls {
		return ""
	}
	policy := map[string]string{"Name": name, "Rules": strings.Join(rules, "\n")}
	proccluster.Must(c.t, c.servers[0].Call("PUT", "/v1/acl/policy", policy, nil))
	var token struct{ SecretID string }
	proccluster.Must(c.t, c.servers[0].Call("PUT", "/v1/acl/token", fmt.Sprintf(`{"Policies": [{"Name": %q}]}`, name), &token))
	return token.SecretID
}

// awaitHealthy waits until autopilot reports exactly the cluster's servers, as healthy voters. It returns the leader.
func (c *cluster) awaitHealthy() (leader *agent) {
	c.t.Helper()
	proccluster.Eventually(c.t, "all servers are healthy voters", func() error {
		var state struct {
			Healthy bool
			Leader  string
			Voters  []string
			Servers map[string]struct{ Name string }
		}
		if err := c.servers[0].Call("GET", "/v1/operator/autopilot/state", nil, &state); err != nil {
			return err
		}
		i := slices.IndexFunc(c.servers, func(a *agent) bool { return a.Name == state.Servers[state.Leader].Name })
		if i < 0 || !state.Healthy || len(state.Voters) != len(c.servers) || len(state.Servers) != len(c.servers) {
			return fmt.Errorf("the autopilot state is %+v", state)
		}
		leader = c.servers[i]
		return nil
	})
	return leader
}

// run runs a command that must succeed, and returns its output.
func (c *cluster) run(command proccluster.Command) string {
	c.t.Helper()
	output, err := command.Run()
	proccluster.Must(c.t, err)
	return output
}

func (c *cluster) read(path string) string {
	c.t.Helper()
	content, err := os.ReadFile(path)
	proccluster.Must(c.t, err)
	return string(content)
}

func (c *cluster) write(path, content string) {
	c.t.Helper()
	proccluster.Must(c.t, os.WriteFile(path, []byte(content), 0o600))
}
