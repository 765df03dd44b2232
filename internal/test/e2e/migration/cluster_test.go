//go:build e2e

package migration

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"lictor/internal/test/kit/proccluster"
)

const (
	managementToken = "5f0c8a52-7d0e-4a0b-9a55-0d6f3c1e7b01"
	agentToken      = "5f0c8a52-7d0e-4a0b-9a55-0d6f3c1e7b02"
	appToken        = "5f0c8a52-7d0e-4a0b-9a55-0d6f3c1e7b03"
	firstGossipKey  = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
)

type object = map[string]any

// cluster is a directory with certificates, in which agents and commands run.
type cluster struct {
	*testing.T
	dir, consul, lictor string
	gossipKey           string // for new agents
	persistTokens       bool   // acl.enable_token_persistence of new agents
}

func findConsul(t *testing.T) string {
	consul, err := exec.LookPath(cmp.Or(os.Getenv("CONSUL"), "consul"))
	if err != nil {
		t.Fatalf("set CONSUL to the absolute path of Consul 1.7.3: %v", err)
	}
	return consul
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{T: t, dir: t.TempDir(), consul: findConsul(t), lictor: proccluster.Binary(), gossipKey: firstGossipKey}
	c.check(os.WriteFile(c.path("stop"), []byte("#!/bin/sh\nkill \"$(cat \"$1.pid\")\"\n"), 0o700))
	c.run(c.consul, "tls", "ca", "create")
	c.run(c.consul, "tls", "cert", "create", "-server")
	c.run(c.consul, "tls", "cert", "create", "-client")
	return c
}

func (c *cluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) ok(_ any, err error) {
	c.Helper()
	c.check(err)
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

// command returns a command that runs in the cluster's directory with the management token.
func (c *cluster) command(program string, args ...string) proccluster.Command {
	env := []string{"PATH=" + os.Getenv("PATH"), "CONSUL_HTTP_TOKEN=" + managementToken, "CHECKPOINT_DISABLE=1"}
	return proccluster.Command{Path: program, Args: args, Env: env, Dir: c.dir}
}

func (c *cluster) run(program string, args ...string) string {
	c.Helper()
	out, err := c.command(program, args...).Run()
	c.check(err)
	return out
}

// ignoreConsul excludes the current run of p from the checks for crashes and unexpected exits, if it is Consul. Consul is not under
// test, and cutovers stop it from outside.
func (c *cluster) ignoreConsul(p *proccluster.Process) {
	if p.Path == c.consul {
		p.IgnoreFailure()
	}
}

// process is embedded under this name, so that it does not hide the method Agent of api.Client.
type process = proccluster.Agent

// agent is a node that runs either product with the same configuration.
type agent struct {
	*process
	*api.Client             // with the management token
	app         *api.Client // with the application's token
	dnsAddr     string      // for goroutines: Addr reads Settings and Ports, which tests change under load
	c           *cluster
}

func (c *cluster) newAgent(name, role string) *agent {
	tokens := object{"agent": agentToken, "default": agentToken}
	if role == "server" {
		tokens["master"] = managementToken
	}
	a := &agent{c: c, process: proccluster.NewAgent(c, name, object{
		"server": role == "server", "disable_update_check": true, "disable_remote_exec": false, "leave_on_terminate": false, "retry_interval": "1s",
		"primary_datacenter": "dc1", "acl": object{"enabled": true, "default_policy": "deny", "tokens": tokens, "enable_token_persistence": c.persistTokens},
		"encrypt": c.gossipKey, "connect": object{"enabled": true},
		"verify_incoming_rpc": role == "server", "verify_outgoing": true, "verify_server_hostname": true,
		"ca_file": "consul-agent-ca.pem", "cert_file": "dc1-" + role + "-consul-0.pem", "key_file": "dc1-" + role + "-consul-0-key.pem",
		// A busy machine must not fail a node, which would release its locks.
		"gossip_lan": object{"suspicion_mult": 20},
	})}
	a.LogPath, a.Token, a.Ports["serf_wan"] = c.path(name+".log"), managementToken, -1
	delete(a.Ports, "grpc_tls") // Consul 1.7 does not have this port
	a.dnsAddr = a.Addr("dns")
	var err error
	a.Client, err = api.NewClient(&api.Config{Address: a.URL, Token: managementToken})
	c.check(err)
	a.app, err = api.NewClient(&api.Config{Address: a.URL, Token: appToken})
	c.check(err)
	return a
}

func (a *agent) configFile() string { return filepath.Join(a.WorkDir, "agent.json") }

// newServers configures servers that join only each other.
func (c *cluster) newServers(names ...string) []*agent {
	var servers []*agent
	for _, name := range names {
		servers = append(servers, c.newAgent(name, "server"))
	}
	for _, s := range servers {
		s.Settings["bootstrap_expect"], s.Settings["retry_join"] = len(servers), addrs(servers, "serf_lan")
		s.Settings["auto_encrypt"] = object{"allow_tls": true}
	}
	return servers
}

// useServers points a client at the servers. auto_encrypt dials the client's own ports.server.
func (a *agent) useServers(servers []*agent) {
	a.Settings["retry_join"], a.Ports["server"] = addrs(servers, "serf_lan"), servers[0].Ports["server"]
}

func addrs(agents []*agent, port string) (list []string) {
	for _, a := range agents {
		list = append(list, a.Addr(port))
	}
	return list
}

func httpAddrs(agents []*agent) string { return strings.Join(addrs(agents, "http"), ",") }

func (a *agent) start(program string, flags ...string) {
	c := a.c
	c.Helper()
	if program == c.lictor {
		flags = append(flags, "-hcl=ports { grpc_tls = -1 }")
	}
	a.Command, a.Flags = c.command(program), flags
	c.check(a.Start())
	c.ignoreConsul(a.Process)
	c.check(os.WriteFile(c.path(a.Name+".pid"), []byte(strconv.Itoa(a.PID())), 0o600))
}

// stop ends the agent without a graceful leave.
func (a *agent) stop() {
	a.c.Helper()
	a.c.check(a.Stop())
}

// awaitACLs waits until the agent has a leader and has left the legacy ACL mode that Consul 1.7 starts in.
func (a *agent) awaitACLs() {
	a.c.Helper()
	proccluster.Eventually(a.c, "ACLs work on "+a.Name, func() error {
		a.restartAfterStartupPanic()
		if leader, err := a.Status().Leader(); leader == "" {
			return cmp.Or(err, errors.New("no leader"))
		}
		_, _, err := a.ACL().TokenReadSelf(nil)
		return err
	})
}

// restartAfterStartupPanic works around a race in Consul 1.7.3: a client with ACLs sometimes panics before it has joined any
// agent. Any other exit fails the test.
func (a *agent) restartAfterStartupPanic() {
	if a.Running() {
		return
	}
	if !strings.Contains(a.LatestLog(), "router.(*Manager).checkServers(0x0") {
		a.c.Fatalf("%s has exited", a.Name)
	}
	a.c.Logf("Consul panicked during the startup of %s; starting it again", a.Name)
	a.start(a.c.consul)
}
