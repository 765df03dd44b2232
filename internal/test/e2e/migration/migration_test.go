//go:build e2e

package migration

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/test/kit/proccluster"
)

func TestNewHostsAndBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	servers := c.newServers("new1", "new2", "new3")
	for _, s := range servers {
		s.start(c.lictor, "-await-restore")
	}
	old, clients := startConsul(c)
	checkNewServersListedFirst(c, old, servers)
	writeQuietData(c, old[0])
	load := startLoad(c, clients)
	checkAwaitingRestore(c, servers[0])
	awaitNoBlockers(c, old[0])

	cutover := []string{"migrate", "cutover", "-from=" + httpAddrs(old), "-to=" + httpAddrs(servers), "-stop-command=./stop"}
	indexes := quietIndexes(c, clients[0], nil)
	t.Log("\n" + c.run(c.lictor, cutover...))
	t.Log("longest pauses on new hosts:", load.awaitProgress())
	load.verify(clients[0])
	quietIndexes(c, clients[0], indexes)
	checkOldServersLeft(c, clients)
	c.run(c.lictor, "migrate", "verify", "-http-addr="+servers[0].Addr("http"), "-snapshot=lictor-cutover/final.snap")

	// Resume as if the command had been killed just before it finished. Writes since the restore must survive.
	journal := c.path("lictor-cutover/progress.json")
	progress, err := os.ReadFile(journal)
	c.check(err)
	c.check(os.WriteFile(journal, bytes.Replace(progress, []byte(`"Done": true`), []byte(`"Done": false`), 1), 0o600))
	if out := c.run(c.lictor, cutover...); !strings.Contains(out, "Resuming") {
		t.Fatalf("the cutover did not resume:\n%s", out)
	}
	load.verify(clients[1])

	for i, a := range clients {
		a.stop()
		a.useServers(servers)
		a.start(c.lictor)
		load.awaitProgress()
		load.verify(a)
		if i == 0 {
			checkEventAndExec(c, c.lictor, clients[0], clients[1])
			checkEventAndExec(c, c.consul, clients[1], clients[0])
		}
	}
	load.stop()
	goBack(c, servers, clients)
	load.verify(clients[0])
	proccluster.Eventually(c, "DNS works on Consul", resolver(clients[0], len(clients)))
}

// TestInPlace gives the Lictor servers empty data directories.
func TestInPlace(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	servers, clients := startConsul(c)
	failAndRollBack(c, servers, clients)
	load := startLoad(c, clients)

	c.check(cutOverInPlace(c, servers, func(s *agent, prompt []string) bool {
		s.Settings["data_dir"] = c.path(s.Name + "-lictor")
		s.start(c.lictor, "-await-restore", prompt[len(prompt)-1]) // -node-id
		return true
	}))
	t.Log("longest pauses in place:", load.awaitProgress())
	load.verify(clients[0])
	c.run(c.lictor, "migrate", "verify", "-http-addr="+servers[0].Addr("http"), "-snapshot=lictor-cutover/final.snap")
}

// cutOverInPlace follows the prompts, as an operator would. It calls start with the words of each prompt to start Lictor, and kills
// the command if start returns false.
func cutOverInPlace(c *cluster, servers []*agent, start func(s *agent, prompt []string) bool, flags ...string) error {
	ctx, cancel := context.WithTimeout(c.Context(), 4*proccluster.Timeout)
	defer cancel()
	args := append([]string{"migrate", "cutover", "-in-place", "-from=" + httpAddrs(servers)}, flags...)
	cmd := c.command(c.lictor, args...).Cmd(ctx)
	in, err := cmd.StdinPipe()
	c.check(err)
	out, err := cmd.StdoutPipe()
	c.check(err)
	cmd.Stderr = cmd.Stdout
	c.check(cmd.Start())
	for lines := bufio.NewScanner(out); lines.Scan(); {
		c.Log(lines.Text())
		prompt, ok := strings.CutSuffix(lines.Text(), ", then press Enter.")
		if !ok {
			continue
		}
		words := strings.Fields(prompt)
		s := servers[slices.IndexFunc(servers, func(s *agent) bool { return slices.Contains(words, s.Name) })]
		if words[0] == "Stop" {
			s.stop()
		} else if !start(s, words) {
			cancel()
			break
		}
		c.ok(io.WriteString(in, "\n"))
	}
	return cmd.Wait()
}

// failAndRollBack lets a cutover fail after the final snapshot, and restarts the Consul servers. The state directory stays, so
// the next run must notice that its snapshot is outdated.
func failAndRollBack(c *cluster, servers, clients []*agent) {
	out, err := c.command(c.lictor, "migrate", "cutover", "-in-place", "-from="+httpAddrs(servers), "-stop-command=./stop", "-start-command=false").Run()
	if err == nil || !strings.Contains(out, "false failed for old1") {
		c.Fatalf("cutover with a failing start command: %v\n%s", err, out)
	}
	for _, s := range servers {
		c.ok(s.Wait(proccluster.Timeout))
		s.start(c.consul)
	}
	for _, a := range slices.Concat(servers, clients) {
		a.awaitACLs()
		proccluster.Eventually(c, a.Name+" resolves the service", resolver(a, len(clients)))
	}
	awaitHealthy(c, servers[0])
}

// awaitHealthy waits for three healthy voters. Autopilot updates its report periodically, so it lags behind the election.
func awaitHealthy(c *cluster, server *agent) {
	proccluster.Eventually(c, "Raft is healthy", func() error {
		health, err := server.Operator().AutopilotServerHealth(nil)
		if err == nil && (!health.Healthy || health.FailureTolerance != 1) {
			return fmt.Errorf("autopilot reports %+v", health)
		}
		return err
	})
}

// startConsul starts three servers and two clients with a service each. The second client uses auto_encrypt.
func startConsul(c *cluster) (servers, clients []*agent) {
	servers = c.newServers("old1", "old2", "old3")
	for _, s := range servers {
		s.start(c.consul)
	}
	for _, s := range servers {
		s.awaitACLs()
	}
	createTokens(c, servers[0])
	clients = []*agent{c.newAgent("c1", "client"), c.newAgent("c2", "client")}
	clients[1].Settings["auto_encrypt"] = object{"tls": true}
	delete(clients[1].Settings, "cert_file")
	delete(clients[1].Settings, "key_file")
	for _, a := range clients {
		a.useServers(servers)
		a.start(c.consul)
	}
	for i, a := range clients {
		a.awaitACLs()
		c.check(a.app.Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "web", Port: 8000 + i, Check: &api.AgentServiceCheck{TTL: "1h"}}))
		c.check(a.app.Agent().UpdateTTL("service:web", "", api.HealthPassing))
	}
	for _, a := range slices.Concat(servers, clients) {
		proccluster.Eventually(c, a.Name+" resolves the service", resolver(a, len(clients)))
	}
	awaitHealthy(c, servers[0])
	return servers, clients
}

func createTokens(c *cluster, server *agent) {
	for secret, rules := range map[string]string{
		agentToken: `node_prefix "" { policy = "write" } service_prefix "" { policy = "read" } key_prefix "_rexec" { policy = "write" }`,
		appToken:   `node_prefix "" { policy = "read" } service "web" { policy = "write" } key_prefix "app/" { policy = "write" } session_prefix "" { policy = "write" }`,
	} {
		policy, _, err := server.ACL().PolicyCreate(&api.ACLPolicy{Name: "policy-" + secret[34:], Rules: rules}, nil)
		c.check(err)
		_, _, err = server.ACL().TokenCreate(&api.ACLToken{SecretID: secret, Policies: []*api.ACLTokenPolicyLink{{ID: policy.ID}}}, nil)
		c.check(err)
	}
}

func checkAwaitingRestore(c *cluster, server *agent) {
	proccluster.Eventually(c, server.Name+" listens", func() error { _, err := server.Agent().Self(); return err })
	for _, client := range []*api.Client{server.Client, server.app} {
		if _, _, err := client.Catalog().Services(&api.QueryOptions{AllowStale: true}); err == nil || !strings.Contains(err.Error(), "No cluster leader") {
			c.Errorf("stale read before the restore: %v", err)
		}
	}
	proccluster.Eventually(c, "DNS answers", func() error {
		reply, err := lookUpWeb(server)
		if err == nil && reply.Rcode != dns.RcodeServerFailure {
			c.Errorf("DNS before the restore: %v", reply)
		}
		return err
	})
}

// checkEventAndExec sends from one product to the other. Gossip delivery is best effort, and the stopped servers still use up
// retransmissions, so both are repeated until they arrive.
func checkEventAndExec(c *cluster, program string, from, to *agent) {
	name := "deploy-" + from.Name
	proccluster.Eventually(c, "an event reaches "+to.Name, func() error {
		_, _, err := from.Event().Fire(&api.UserEvent{Name: name, Payload: []byte("v2")}, nil)
		if events, _, _ := to.Event().List(name, nil); len(events) == 0 || string(events[0].Payload) != "v2" {
			return errors.Join(err, fmt.Errorf("received %v", events))
		}
		return nil
	})
	proccluster.Eventually(c, "exec works on "+to.Name, func() error {
		out, err := c.command(program, "exec", "-http-addr="+from.Addr("http"), "-node=^"+to.Name+"$", "echo", "hello").Run()
		if !strings.Contains(out, to.Name+": hello") {
			return errors.Join(err, errors.New(out))
		}
		return err
	})
}

// goBack follows "Empty servers" in docs/operations/migrating-back.md.
func goBack(c *cluster, servers, clients []*agent) {
	c.run(c.lictor, "snapshot", "save", "-http-addr="+servers[0].Addr("http"), "-format=consul", "back.snap")
	for _, a := range slices.Concat(clients, servers) {
		a.stop()
	}
	back := c.newServers("back1")
	back[0].Settings["performance"] = object{"raft_multiplier": 1}
	back[0].start(c.consul)
	back[0].awaitACLs()
	createTokens(c, back[0]) // auto_encrypt needs the agent token before the client can join
	for _, a := range clients {
		a.useServers(back)
		a.start(c.consul)
	}
	for _, a := range clients {
		a.awaitACLs()
	}
	c.check(back[0].Snapshot().Restore(nil, reduceForConsul17(c, "back.snap", "lictor-cutover/final.snap")))
}

// reduceForConsul17 drops the record types and the config entry kind that Consul added after 1.7 from an export, and stores the
// CA key under the ID that it has in a snapshot of 1.7. Everything else stays byte for byte.
func reduceForConsul17(c *cluster, export, original string) io.Reader {
	caKeyID := func(rows []consulsnap.Row) []byte {
		i := slices.IndexFunc(rows, func(r consulsnap.Row) bool { return r.Kind == consulsnap.CAProviderState })
		if i < 0 { // Vault has the key
			return nil
		}
		fields, err := rows[i].Fields()
		c.check(err)
		return []byte(fields.String("ID"))
	}
	meta, state, rows := readSnapshot(c, export)
	for _, row := range rows {
		if row.Kind <= consulsnap.Chunking && !(row.Kind == consulsnap.ConfigEntry && bytes.Contains(row.Raw, []byte("service-intentions"))) {
			state = append(append(state, byte(row.Kind)), row.Raw...)
		}
	}
	_, _, originalRows := readSnapshot(c, original)
	state = bytes.Replace(state, caKeyID(rows), caKeyID(originalRows), 1) // both are SHA-256 sums
	meta.Size = int64(len(state))
	reduced := new(bytes.Buffer)
	c.check(snapshot.Write(reduced, meta, meta.Size, bytes.NewReader(state)))
	return reduced
}

func readSnapshot(c *cluster, name string) (meta snapshot.Meta, header []byte, rows []consulsnap.Row) {
	archive, err := os.ReadFile(c.path(name))
	c.check(err)
	var state []byte
	meta, err = snapshot.Read(bytes.NewReader(archive), func(r io.Reader) (err error) { state, err = io.ReadAll(r); return err })
	c.check(err)
	in, err := consulsnap.NewReader(bytes.NewReader(state))
	c.check(err)
	size := len(state)
	for row, err := in.Next(); !errors.Is(err, io.EOF); row, err = in.Next() {
		c.check(err)
		size -= 1 + len(row.Raw)
		rows = append(rows, consulsnap.Row{Kind: row.Kind, Raw: bytes.Clone(row.Raw)})
	}
	return meta, state[:size], rows
}
