//go:build migration

package migration

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"lictor/internal/test/testport"
)

const (
	managementToken = "5f0c8a52-7d0e-4a0b-9a55-0d6f3c1e7b01"
	agentToken      = "5f0c8a52-7d0e-4a0b-9a55-0d6f3c1e7b02"
	appToken        = "5f0c8a52-7d0e-4a0b-9a55-0d6f3c1e7b03"
	firstGossipKey  = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
	patience        = 2 * time.Minute
)

type object = map[string]any

// cluster is a directory with certificates, in which agents and commands run.
type cluster struct {
	*testing.T
	dir, consul, lictor string
	gossipKey           string // for new agents
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{T: t, dir: t.TempDir(), gossipKey: firstGossipKey}
	consul, err := exec.LookPath(cmp.Or(os.Getenv("CONSUL"), "consul"))
	if err != nil {
		t.Fatalf("set CONSUL to the absolute path of Consul 1.7.3: %v", err)
	}
	c.consul = consul
	c.lictor, err = filepath.Abs("../../../bin/lictor")
	c.check(err)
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

func (c *cluster) eventually(what string, try func() error) {
	c.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			c.Fatalf("timed out waiting for %s: %v", what, err)
		}
	}
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

// command returns a process that is killed when the test ends, and before the test binary times out.
func (c *cluster) command(program string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(c.Context(), 4*patience)
	c.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = c.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "CONSUL_HTTP_TOKEN=" + managementToken, "CHECKPOINT_DISABLE=1"}
	return cmd
}

func (c *cluster) run(program string, args ...string) string {
	c.Helper()
	out, err := c.command(program, args...).CombinedOutput()
	if err != nil {
		c.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
	return string(out)
}

// agent is a node that runs either product with the same configuration.
type agent struct {
	*api.Client             // with the management token
	app         *api.Client // with the application's token
	c           *cluster
	name        string
	ports       map[string]int
	config      object
	process     *os.Process
	exited      chan struct{}
}

func (c *cluster) newAgent(name, role string) *agent {
	p := testport.ReserveN(c, 4)
	a := &agent{c: c, name: name, ports: map[string]int{"http": p[0], "dns": p[1], "serf_lan": p[2], "server": p[3], "serf_wan": -1, "grpc": -1}}
	tokens := object{"agent": agentToken, "default": agentToken}
	if role == "server" {
		tokens["master"] = managementToken
	}
	a.config = object{
		"node_name": name, "data_dir": c.path(name), "server": role == "server", "bind_addr": "127.0.0.1", "ports": a.ports,
		"disable_update_check": true, "disable_remote_exec": false, "leave_on_terminate": false, "retry_interval": "1s",
		"primary_datacenter": "dc1", "acl": object{"enabled": true, "default_policy": "deny", "tokens": tokens},
		"encrypt": c.gossipKey, "connect": object{"enabled": true},
		"verify_incoming_rpc": role == "server", "verify_outgoing": true, "verify_server_hostname": true,
		"ca_file": "consul-agent-ca.pem", "cert_file": "dc1-" + role + "-consul-0.pem", "key_file": "dc1-" + role + "-consul-0-key.pem",
		// A busy machine must not fail a node, which would release its locks.
		"gossip_lan": object{"suspicion_mult": 20},
	}
	var err error
	a.Client, err = api.NewClient(&api.Config{Address: "http://" + a.addr("http"), Token: managementToken})
	c.check(err)
	a.app, err = api.NewClient(&api.Config{Address: "http://" + a.addr("http"), Token: appToken})
	c.check(err)
	c.Cleanup(func() {
		if log, _ := os.ReadFile(c.path(name + ".log")); c.Failed() {
			c.Logf("end of the log of %s:\n%s", name, log[max(0, len(log)-6000):])
		}
	})
	return a
}

// newServers configures servers that join only each other.
func (c *cluster) newServers(names ...string) []*agent {
	var servers []*agent
	for _, name := range names {
		servers = append(servers, c.newAgent(name, "server"))
	}
	for _, s := range servers {
		s.config["bootstrap_expect"], s.config["retry_join"] = len(servers), addrs(servers, "serf_lan")
		s.config["auto_encrypt"] = object{"allow_tls": true}
	}
	return servers
}

// useServers points a client at the servers. auto_encrypt dials the client's own ports.server.
func (a *agent) useServers(servers []*agent) {
	a.config["retry_join"], a.ports["server"] = addrs(servers, "serf_lan"), servers[0].ports["server"]
}

func (a *agent) addr(port string) string { return fmt.Sprintf("127.0.0.1:%d", a.ports[port]) }

func addrs(agents []*agent, port string) (list []string) {
	for _, a := range agents {
		list = append(list, a.addr(port))
	}
	return list
}

func httpAddrs(agents []*agent) string { return strings.Join(addrs(agents, "http"), ",") }

func (a *agent) start(program string, flags ...string) {
	c := a.c
	config, err := json.Marshal(a.config)
	c.check(err)
	c.check(os.WriteFile(c.path(a.name+".json"), config, 0o600))
	log, err := os.OpenFile(c.path(a.name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	c.check(err)
	defer log.Close()
	if program == c.lictor { // Consul 1.7 does not have this port
		flags = append(flags, "-hcl=ports { grpc_tls = -1 }")
	}
	cmd := c.command(program, append([]string{"agent", "-config-file=" + a.name + ".json"}, flags...)...)
	cmd.Stdout, cmd.Stderr = log, log
	c.check(cmd.Start())
	exited := make(chan struct{})
	go func() { _ = cmd.Wait(); close(exited) }()
	c.Cleanup(func() { <-exited })
	a.process, a.exited = cmd.Process, exited
	c.check(os.WriteFile(c.path(a.name+".pid"), []byte(strconv.Itoa(cmd.Process.Pid)), 0o600))
}

// stop ends the agent without a graceful leave.
func (a *agent) stop() {
	a.c.check(a.process.Signal(syscall.SIGTERM))
	<-a.exited
}

// awaitACLs waits until the agent has a leader and has left the legacy ACL mode that Consul 1.7 starts in.
func (a *agent) awaitACLs() {
	a.c.Helper()
	a.c.eventually("ACLs on "+a.name, func() error {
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
	select {
	case <-a.exited:
	default:
		return
	}
	path := a.c.path(a.name + ".log")
	if log, _ := os.ReadFile(path); !strings.Contains(string(log), "router.(*Manager).checkServers(0x0") {
		a.c.Fatalf("%s has exited", a.name)
	}
	a.c.Logf("Consul panicked during the startup of %s; starting it again", a.name)
	a.c.check(os.Remove(path))
	a.start(a.c.consul)
}
