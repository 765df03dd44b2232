package raftstore

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestParsePeers(t *testing.T) {
	for content, want := range map[string]string{
		`[{"id": "a", "address": "10.0.0.1:8300"}]`: "",
		`[{"id": "a", "address": "[::1]:8300", "non_voter": false}, {"id": "b", "address": "10.0.0.2:8300", "non_voter": true}] `: "",
		``:                                     "is not a list",
		`["10.0.0.1:8300"]`:                    "is not a list",
		`{}`:                                   "is not a list",
		`[]`:                                   "at least one server must be a voter",
		`null`:                                 "at least one server must be a voter",
		`[{"address": "10.0.0.1:1"}]`:          "server 1 has no id",
		`[{"id": "a"}]`:                        "invalid address",
		`[{"id": "a", "address": "10.0.0.1"}]`: "invalid address",
		`[{"id": "a", "address": "10.0.0.1:1", "voter": true}]`:                         "unknown field",
		`[{"id": "a", "address": "10.0.0.1:1", "non_voter": true}]`:                     "at least one server must be a voter",
		`[{"id": "a", "address": "10.0.0.1:1"}, {"id": "a", "address": "10.0.0.2:1"}]`:  "server a is listed twice",
		`[{"id": "a", "address": "10.0.0.1:1"}, {"id": "b", "address": "10.0.0.1:1"}]`:  "two servers have the address",
		`[{"id": "a", "address": "10.0.0.1:1"}] []`:                                     "after the list",
		`[{"id": "a", "address": "10.0.0.1:1"}` + strings.Repeat(" ", maxPeersFileSize): "has more than",
	} {
		servers, err := parsePeers([]byte(content))
		if want == "" && (err != nil || len(servers) == 0 || !servers[0].Voter) || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%.60s: %v, %v", content, servers, err)
		}
	}
}

func FuzzParsePeers(f *testing.F) {
	f.Add([]byte(`[{"id": "a", "address": "10.0.0.1:8300", "non_voter": false}]`))
	f.Fuzz(func(t *testing.T, content []byte) {
		if servers, err := parsePeers(content); err == nil && checkServers(servers) != nil {
			t.Error(servers)
		}
	})
}

// lostQuorum returns the directory of a stopped server whose two peers are permanently lost.
func lostQuorum(t *testing.T, backend string) (dir string) {
	dir = t.TempDir()
	a := open(t, func(c *Config) { c.Dir, c.Backend = dir, backend })
	b, c := addFollower(t, a, "two"), addFollower(t, a, "three")
	for i := range 20 {
		put(t, a, fmt.Sprint("key", i), "1")
	}
	if err := a.Snapshot(); err != nil {
		t.Fatal(err)
	}
	put(t, a, "last", "1")
	for _, n := range []*Node{a, b, c} {
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func writePeers(t *testing.T, dir, content string) string {
	t.Helper()
	path := filepath.Join(dir, "peers.json")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestRecoveryByPeers(t *testing.T) {
	for _, backend := range []string{"wal", "boltdb"} {
		t.Run(backend, func(t *testing.T) {
			dir := lostQuorum(t, backend)
			path := writePeers(t, dir, `[{"id": "one", "address": "127.0.0.1:1"}]`)
			for range 2 {
				n := open(t, func(c *Config) { c.Dir, c.Backend, c.Bootstrap = dir, backend, false })
				if value(n, "key7") != "1" || value(n, "last") != "1" {
					t.Error("data is missing after the recovery")
				}
				put(t, n, "later", "2")
				if servers, index, err := n.Servers(); len(servers) != 1 || index == 0 || err != nil {
					t.Errorf("servers: %v, %d, %v", servers, index, err)
				}
				if err := n.AddNonVoter(t.Context(), "four", "127.0.0.1:4"); err != nil { // requires the correct configuration index
					t.Error(err)
				}
				if err := n.Remove(t.Context(), "four"); err != nil {
					t.Error(err)
				}
				if err := n.Stop(); err != nil {
					t.Fatal(err)
				}
				if _, err := os.Stat(path); err == nil {
					t.Error("peers.json is still there")
				}
				if _, err := os.Stat(path + ".used"); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

func TestBadPeersStopTheStart(t *testing.T) {
	dir := lostQuorum(t, "wal")
	bad := `[{"id": "one", "address": "127.0.0.1:1", "non_voter": true}]`
	path := writePeers(t, dir, bad)
	conf := Config{Schema: NewSchema(nil), ID: "one", Dir: dir, SegmentSize: 1 << 20, Log: slog.New(slog.DiscardHandler), RaftLog: hclog.NewNullLogger()}
	if _, err := Open(conf); err == nil || !strings.Contains(err.Error(), "peers.json: at least one server must be a voter") {
		t.Errorf("got %v", err)
	}
	if content, err := os.ReadFile(path); err != nil || string(content) != bad {
		t.Errorf("the file is %s, %v", content, err)
	}
	if _, err := PlanRecovery(conf, nil); err == nil || !strings.Contains(err.Error(), "must be a voter") {
		t.Errorf("planned: %v", err)
	}
	conf.Dir = t.TempDir()
	writePeers(t, conf.Dir, `[{"id": "one", "address": "127.0.0.1:1"}]`)
	if _, err := Open(conf); err == nil || !strings.Contains(err.Error(), "no initial state") {
		t.Errorf("without a log: %v", err)
	}
}

func TestPlanRecovery(t *testing.T) {
	for _, backend := range []string{"wal", "boltdb"} {
		dir := lostQuorum(t, backend)
		conf := Config{Schema: NewSchema(nil), ID: "one", Dir: dir, Log: slog.New(slog.DiscardHandler), RaftLog: hclog.NewNullLogger()}
		if _, err := PlanRecovery(conf, nil); err == nil || !strings.Contains(err.Error(), "there is no peers.json") {
			t.Errorf("without a list: %v", err)
		}
		for range 2 { // planning changes nothing
			r, err := PlanRecovery(conf, []Server{{ID: "one", Address: "127.0.0.1:1", Voter: true}})
			if err != nil {
				t.Fatal(err)
			}
			if len(r.Current) != 3 || len(r.Next) != 1 || r.FromPeersFile || r.LastIndex <= r.SnapshotIndex || r.SnapshotIndex == 0 || r.LastTerm == 0 || r.Index == 0 {
				t.Errorf("%+v", r)
			}
			if err := r.Close(); err != nil {
				t.Error(err)
			}
		}
		writePeers(t, dir, `[{"id": "one", "address": "127.0.0.1:1"}]`)
		r, err := PlanRecovery(conf, nil)
		if err != nil || !r.FromPeersFile {
			t.Fatal(err)
		}
		if err := r.Apply(); err != nil {
			t.Fatal(err)
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}
		n := open(t, func(c *Config) { c.Dir, c.Backend, c.Bootstrap = dir, backend, false })
		put(t, n, "later", "2")
		if value(n, "last") != "1" {
			t.Error("data is missing after the recovery")
		}
		n.Stop()
	}
	if _, err := PlanRecovery(Config{Dir: t.TempDir()}, nil); err == nil || !strings.Contains(err.Error(), "no Raft data found") {
		t.Errorf("nothing to recover: %v", err)
	}
}

func TestPeersFileEncodings(t *testing.T) {
	const text = `[{"id": "a", "address": "127.0.0.1:8300"}]` + "\r\n"
	for name, content := range map[string]string{
		"UTF-8 with BOM": "\ufeff" + text,
		"UTF-16LE":       "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00",
	} {
		if got, err := parsePeers([]byte(content)); err != nil || len(got) != 1 || got[0].ID != "a" || got[0].Address != "127.0.0.1:8300" {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}
