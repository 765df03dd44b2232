package migrate

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"lictor/cmd/lictor/cli"
	"lictor/gossip"
	"lictor/internal/snapshot"
	"lictor/internal/test/kit/testport"
	"lictor/internal/test/kit/tier"
)

// cutoverModel simulates Consul servers, one Lictor server and the operator. Each request commits a write while Consul has a
// quorum. Followers lag behind the leader.
type cutoverModel struct {
	t         *testing.T
	dir       string
	addresses []string
	lictor    int // the position of the Lictor server, which follows the Consul servers

	mu           sync.Mutex // guards the fields below
	running      map[int]*http.Server
	leader, term int
	quorum       int
	committed    uint64
	restored     []uint64 // the index of each restored snapshot
	joined       bool
	blocked      bool  // the operator has stopped all writes
	diskFull     bool  // restores fail
	failures     []int // statuses of the next restores
	federated    bool
	gatewayKey   bool // Consul has connect.enable_mesh_gateway_wan_federation
	gateways     bool // Lictor has it too, and knows the other datacenter only after a join by name
	joinedByName bool
	wanLeaves    int    // force-leaves of s0; it leaves the WAN pool after the second
	wanSuspect   int    // for this many confirmations, s1 is a suspect that only the other datacenter knows
	lictorKey    string // a fingerprint; "" without gossip encryption
	keyrings     []gossip.KeyringResponse
	output       string
	onEvent      func(event string) // called with mu held, before a stop or a request
}

func newCutoverModel(t *testing.T) *cutoverModel { return newCutoverModelOf(t, 3) }

func newCutoverModelOf(t *testing.T, servers int) *cutoverModel {
	m := &cutoverModel{t: t, dir: t.TempDir(), running: map[int]*http.Server{}, term: 2, lictor: servers, quorum: servers/2 + 1, committed: 10, onEvent: func(string) {}}
	for range servers + 1 {
		m.addresses = append(m.addresses, testport.Addr(t))
	}
	m.startAll()
	return m
}

func (m *cutoverModel) locked(do func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	do()
}

// startAll starts the stopped servers, which then hold an election.
func (m *cutoverModel) startAll() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.term++
	for i, address := range m.addresses {
		if m.running[i] != nil {
			continue
		}
		listener, err := net.Listen("tcp", address)
		if err != nil {
			m.t.Fatal(err)
		}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { m.locked(func() { m.serve(i, w, r) }) })}
		server.SetKeepAlivesEnabled(false)
		go func() { _ = server.Serve(listener) }()
		m.t.Cleanup(func() { _ = server.Close() })
		m.running[i] = server
	}
}

func (m *cutoverModel) serve(i int, w http.ResponseWriter, r *http.Request) {
	type object = map[string]any
	request, index, role := r.Method+" "+r.URL.Path, m.committed-1, "Follower"
	m.onEvent(request)
	writable := len(m.running)-1 >= m.quorum && m.running[m.leader] != nil
	if writable && !m.blocked {
		m.committed++
	}
	if i == m.leader {
		index = m.committed
	}
	if i == m.lictor || i == m.leader && writable {
		role = "Leader"
	}
	switch request {
	case "GET /v1/agent/self":
		stats := object{"raft": object{"state": role, "term": fmt.Sprint(m.term), "last_log_term": fmt.Sprint(m.term), "commit_index": fmt.Sprint(index)}}
		pool := object{"encrypted": fmt.Sprint(m.lictorKey != "")}
		stats["serf_lan"], stats["serf_wan"] = pool, pool
		if i == m.lictor {
			pool["key_fingerprints"] = m.lictorKey
			stats["build"], stats["consul"] = object{"lictor": "0"}, object{"awaiting_restore": fmt.Sprint(len(m.restored) == 0)}
		}
		_ = json.NewEncoder(w).Encode(object{"Config": object{"NodeName": fmt.Sprint("s", i), "NodeID": fmt.Sprint(i), "Server": true}, "Stats": stats,
			"DebugConfig": object{"ConnectMeshGatewayWANFederationEnabled": m.gatewayKey && (i != m.lictor || m.gateways)}})
	case "GET /v1/operator/raft/configuration":
		var peers []object
		for id := range m.lictor {
			peers = append(peers, object{"ID": fmt.Sprint(id), "Voter": true})
		}
		_ = json.NewEncoder(w).Encode(object{"Servers": peers})
	case "GET /v1/agent/members":
		if !m.federated || !r.URL.Query().Has("wan") || (m.gateways && i == m.lictor && !m.joinedByName) {
			fmt.Fprint(w, `[{"Name": "c1", "Addr": "127.0.0.1", "Port": 1, "Status": 1}]`)
			return
		}
		fmt.Fprintf(w, `[{"Name": "s0.", "Status": %d}, {"Name": "s9.dc2", "Addr": "127.0.0.1", "Port": 2, "Status": 1, "Tags": {"role": "consul", "dc": "dc2"}}]`,
			min(1+m.wanLeaves, 3))
	case "PUT /v1/agent/force-leave/s0":
		m.wanLeaves++
	case "PUT /v1/agent/force-leave/s1":
		if m.wanSuspect > 0 && r.URL.Query().Has("confirm") {
			m.wanSuspect--
			w.WriteHeader(http.StatusConflict)
		}
	case "GET /v1/operator/keyring":
		serveKeyrings(w, r, m.keyrings)
	case "GET /v1/snapshot":
		_ = snapshot.Write(w, snapshot.Meta{Index: index, Size: 1, Version: 1}, 1, bytes.NewReader([]byte{0}))
	case "PUT /v1/snapshot":
		if !r.URL.Query().Has("initial") {
			m.t.Error("a restore without ?initial")
		}
		if m.diskFull {
			w.WriteHeader(http.StatusInternalServerError)
		} else if len(m.failures) > 0 {
			w.WriteHeader(m.failures[0])
			m.failures = m.failures[1:]
		} else if len(m.restored) > 0 {
			w.WriteHeader(http.StatusConflict)
		} else if meta, err := snapshot.Read(r.Body, func(io.Reader) error { return nil }); err == nil {
			m.restored = append(m.restored, meta.Index)
		}
	case "PUT /v1/agent/join/127.0.0.1:1":
		m.joined = true
	case "PUT /v1/agent/join/s9.dc2/127.0.0.1:2":
		m.joinedByName = m.joined && r.URL.Query().Has("wan") // the gateways learn of the new servers from the clients
	}
}

// Write receives the command's output and obeys its prompts.
func (m *cutoverModel) Write(p []byte) (int, error) {
	m.locked(func() {
		m.output += string(p)
		if match := regexp.MustCompile(`^Stop Consul on s(\d)`).FindSubmatch(p); match != nil {
			i := int(match[1][0] - '0')
			m.onEvent(fmt.Sprint("stop ", i))
			_ = m.running[i].Close()
			delete(m.running, i)
		}
	})
	return len(p), nil
}

// run runs a cutover, and interrupts it at the first event for which interrupt returns true.
func (m *cutoverModel) run(interrupt func(event string) bool, flags ...string) error {
	ctx, cancel := context.WithCancel(m.t.Context())
	defer cancel()
	m.locked(func() {
		m.onEvent = func(event string) {
			if interrupt != nil && interrupt(event) {
				cancel()
			}
		}
	})
	fs := flag.NewFlagSet("cutover", flag.ContinueOnError)
	run := NewCutover(fs, &cli.Console{In: strings.NewReader(strings.Repeat("\n", m.lictor)), Out: m, Err: m, Getenv: func(string) string { return "" }})
	flags = append(flags, "-skip-ca-check") // the model's snapshots hold no state
	if err := fs.Parse(append([]string{"-from=" + strings.Join(m.addresses[:m.lictor], ","), "-to=" + m.addresses[m.lictor], "-state-dir=" + m.dir}, flags...)); err != nil {
		m.t.Fatal(err)
	}
	return run(ctx, nil)
}

// finish resumes the cutover and checks that every write was restored, once.
func (m *cutoverModel) finish(flags ...string) {
	m.t.Helper()
	err := m.run(nil, flags...)
	m.locked(func() {
		if err != nil || len(m.restored) != 1 || m.restored[0] != m.committed || len(m.running) != 1 || !m.joined {
			m.t.Fatalf("error %v, restored %v, committed %d, %d running, joined %t\n%s", err, m.restored, m.committed, len(m.running), m.joined, m.output)
		}
	})
}

func (m *cutoverModel) wantFailure(err error, text string, restores int) {
	m.t.Helper()
	m.locked(func() {
		if err == nil || !strings.Contains(err.Error(), text) || len(m.restored) != restores {
			m.t.Fatalf("got %v after restoring %v, want %q\n%s", err, m.restored, text, m.output)
		}
	})
}

func TestCutoverResumesAfterEveryStep(t *testing.T) {
	tier.Slow(t)
	for step, interrupted := 1, true; interrupted; step++ {
		m, events := newCutoverModel(t), 0
		_ = m.run(func(string) bool { events++; return events == step })
		m.finish()
		m.locked(func() { interrupted = events >= step })
	}
}

func TestCutoverFollowsALeaderChange(t *testing.T) {
	m := newCutoverModel(t)
	_ = m.run(func(event string) bool {
		if event == "stop 1" {
			m.leader, m.term = 2, m.term+1
		}
		return false
	})
	m.finish()
}

func TestCutoverRefusesAFormerLeadersSnapshot(t *testing.T) {
	m := newCutoverModel(t)
	m.wantFailure(m.run(func(event string) bool {
		if event == "stop 2" {
			m.leader, m.term = 2, m.term+1
		}
		return false
	}, "-timeout=300ms"), "leadership changed", 0)
	m.startAll()
	m.finish()
}

func TestCutoverDetectsGracefulLeaves(t *testing.T) {
	m := newCutoverModel(t)
	m.locked(func() { m.quorum = 1 })
	m.wantFailure(m.run(nil, "-timeout=300ms"), "still the leader", 0)
}

func TestCutoverReplacesAnOutdatedSnapshot(t *testing.T) {
	m, saves := newCutoverModel(t), 0
	m.wantFailure(m.run(func(event string) bool {
		if event == "GET /v1/snapshot" {
			saves++
			return false
		}
		return saves == 2
	}), "To cancel", 0)
	m.startAll()
	m.finish()
}

func TestCutoverRefusesDivergedClusters(t *testing.T) {
	m := newCutoverModel(t)
	m.wantFailure(m.run(func(event string) bool { return event == "stop 0" }), "resume", 1)
	m.startAll()
	m.wantFailure(m.run(nil), "both clusters may have new writes", 1)
	m.wantFailure(m.run(nil, "-state-dir="+t.TempDir()), "already holds a restored snapshot", 1)
}

func TestCutoverChecksBeforeStopping(t *testing.T) {
	m := newCutoverModel(t)
	for argument, want := range map[string]string{
		"-from=" + m.addresses[0]:      "3 Raft peers",
		"-from=" + m.addresses[3]:      "not a Consul server",
		"-to=" + m.addresses[0]:        "not a Lictor server",
		"-stop-command=no-such --hook": "without arguments",
		"-in-place":                    "one address for each",
	} {
		err := m.run(nil, argument)
		m.wantFailure(err, want, 0)
		m.wantFailure(err, "has not stopped any server", 0)
	}
}

func TestCutoverRepeatsTheForceLeaveOnTheWAN(t *testing.T) {
	tier.Slow(t)
	m := newCutoverModel(t)
	m.locked(func() { m.federated, m.wanSuspect = true, 2 })
	m.finish()
	m.locked(func() {
		if m.wanLeaves < 2 || m.wanSuspect > 0 || strings.Contains(m.output, "Warning") {
			t.Errorf("%d force-leaves, %d confirmations missing\n%s", m.wanLeaves, m.wanSuspect, m.output)
		}
	})
}

func TestCutoverNeedsTheGatewayKeyOnlyInAFederation(t *testing.T) {
	m := newCutoverModel(t)
	m.locked(func() { m.gatewayKey, m.federated = true, true })
	m.wantFailure(m.run(nil), "lacks connect.enable_mesh_gateway_wan_federation", 0)

	m = newCutoverModel(t)
	m.locked(func() { m.gatewayKey = true })
	m.finish()
}

func TestCutoverOfThePrimaryJoinsByNameOnResume(t *testing.T) {
	tier.Slow(t)
	m := newCutoverModel(t)
	m.locked(func() { m.gatewayKey, m.gateways, m.federated = true, true, true })
	m.wantFailure(m.run(func(event string) bool { return event == "stop 0" }), "resume", 1)
	m.finish("-timeout=10s")
}

func TestCutoverRetriesTheRestore(t *testing.T) {
	m := newCutoverModel(t)
	m.locked(func() {
		m.failures = []int{http.StatusBadRequest, http.StatusInternalServerError, http.StatusTooManyRequests}
	})
	m.wantFailure(m.run(nil), "restore the snapshot", 0)
	m.finish()
}

func TestCutoverOfFiveServers(t *testing.T) {
	for _, electionAt := range []string{"never", "stop 1", "stop 2"} {
		m := newCutoverModelOf(t, 5)
		_ = m.run(func(event string) bool {
			if event == electionAt {
				m.leader, m.term = 4, m.term+1
			}
			return event == "stop 3"
		})
		m.finish()
	}
}

func TestCutoverOfOneServerSavesAgainOnResume(t *testing.T) {
	m := newCutoverModelOf(t, 1)
	m.wantFailure(m.run(nil), "-writes-stopped", 0)
	m.locked(func() { m.blocked, m.diskFull = true, true })
	m.wantFailure(m.run(nil, "-writes-stopped", "-timeout=300ms"), "restore the snapshot", 0)
	m.locked(func() { m.diskFull, m.committed = false, m.committed+5 }) // the operator allowed writes during the repair
	m.wantFailure(m.run(nil, "-writes-stopped", "-stop-command=false"), "false failed", 1)
	m.finish("-writes-stopped")
}

func TestCutoverRunsStartCommand(t *testing.T) {
	m := newCutoverModel(t)
	hook := filepath.Join(t.TempDir(), "start")
	if err := os.WriteFile(hook, []byte("#!/bin/sh\necho \"started $1 as $3\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	// The first Lictor server is already running. The hook leaves the others down.
	m.wantFailure(m.run(nil, "-in-place", "-to="+m.addresses[1], "-to="+m.addresses[2], "-start-command="+hook, "-timeout=300ms"), "the Lictor servers", 0)
	m.locked(func() {
		got := regexp.MustCompile(`Stop Consul on s0|started .*`).FindAllString(m.output, -1)
		if strings.Join(got, ", ") != "Stop Consul on s0, started s1 as 1, started s2 as 2" {
			t.Errorf("got steps %q\n%s", got, m.output)
		}
	})
}
