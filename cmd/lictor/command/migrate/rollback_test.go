//go:build unix

package migrate

import (
	"bytes"
	"crypto/md5"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/atrest"
	"lictor/internal/foundation/sys/filelock"
	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulexport"
	"lictor/internal/test/kit/tier"
)

const (
	rollbackNode  = "00000000-0000-0000-0000-00000000000a"
	rollbackPeer  = "00000000-0000-0000-0000-00000000000b"
	rollbackState = "\x81\xa9LastIndex\x2a"
)

// A rollbackHost is a stopped server with an adopted data directory, "data" in the working directory.
type rollbackHost struct {
	*testing.T
	meta   consulexport.Meta
	state  string
	output bytes.Buffer
}

func newRollbackHost(t *testing.T) *rollbackHost {
	t.Chdir(t.TempDir())
	h := &rollbackHost{t, consulexport.Meta{Meta: snapshot.Meta{Index: 42, Term: 7}, ConsulVersion: "1.7.3", Datacenter: "dc1"}, rollbackState, bytes.Buffer{}}
	h.meta.Configuration.Servers = []consulexport.RaftServer{{ID: rollbackPeer, Address: "127.0.0.2:8300"}, {ID: rollbackNode, Address: "127.0.0.1:8300"}}
	for name, text := range map[string]string{
		"node-id": rollbackNode, "raft/peers.info": "info", "server_metadata.json": "last seen", "serf/local.keyring": "old key", "services/old": "deregistered",
		"lictor/adopted.json": "{}", "lictor/lock": "", "lictor/serf/local.keyring": "new key", "lictor/acl-tokens.json": `{"agent_recovery":"r"}`,
		"lictor/services/new": `{"Service":{"ID":"web"}}`, "lictor/services/x.damaged": "{",
	} {
		writeFile(t, "data/"+name, text)
	}
	writeFile(t, "config/a.hcl", "data_dir = \"data\"\nserver = true\nbind_addr = \"127.0.0.1\"")
	h.check(h.startConsul().Close())
	return h
}

func (h *rollbackHost) check(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *rollbackHost) startConsul() io.Closer {
	store, err := raftboltdb.NewBoltStore("data/raft/raft.db")
	h.check(err)
	h.check(store.SetUint64([]byte("CurrentTerm"), 2))
	return store
}

func (h *rollbackHost) run(args ...string) error {
	var archive bytes.Buffer
	h.meta.Size = int64(len(h.state))
	h.check(snapshot.Write(&archive, h.meta, h.meta.Size, strings.NewReader(h.state)))
	writeFile(h.T, "back.snap", archive.String())
	flags := flag.NewFlagSet("", flag.ContinueOnError)
	run := NewRollback(flags, &cli.Console{Out: &h.output, Err: io.Discard})
	h.check(flags.Parse(append(args, "-snapshot=back.snap", "-config-dir=config")))
	return run(h.Context(), nil)
}

func (h *rollbackHost) files() map[string]string {
	files := map[string]string{}
	h.check(fs.WalkDir(os.DirFS("data"), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || name == rollbackLock {
			return err
		}
		content, err := os.ReadFile("data/" + name)
		files[name] = string(content)
		return err
	}))
	return files
}

// prepare runs the command, and checks that Consul gets the current data and that no file is lost.
func (h *rollbackHost) prepare(args ...string) {
	h.Helper()
	before := h.files()
	h.check(h.run(args...))
	after := h.files()
	for name, content := range before {
		if !strings.HasPrefix(name, stagedDir) && !slices.Contains(slices.Collect(maps.Values(after)), content) {
			h.Errorf("%s is lost", name)
		}
	}
	for name, want := range map[string]string{
		"serf/local.keyring": "new key", "acl-tokens.json": `{"agent_master":"r"}`, fmt.Sprintf("services/%x", md5.Sum([]byte("web"))): `{"Service":{"ID":"web"}}`,
		"services/old": "", "server_metadata.json": "", "raft/raft.db": "", "lictor/adopted.json": "",
	} {
		if after[name] != want {
			h.Errorf("%s = %q, want %q", name, after[name], want)
		}
	}
	store, err := raft.NewFileSnapshotStore("data/raft", 2, io.Discard)
	h.check(err)
	list, err := store.List()
	if err != nil || len(list) != 1 {
		h.Fatalf("snapshots: %v, %v", list, err)
	}
	meta, state, err := store.Open(list[0].ID) // verifies the CRC
	h.check(err)
	defer state.Close()
	content, err := io.ReadAll(state)
	servers := fmt.Sprintf("[{Voter %s 127.0.0.1:8300} {Voter %s 127.0.0.2:8300}]", rollbackNode, rollbackPeer)
	if err != nil || string(content) != h.state || meta.Index != 42 || meta.Term != 1 || fmt.Sprint(meta.Configuration.Servers) != servers {
		h.Errorf("snapshot %+v with %q, %v", meta, content, err)
	}
}

// leavesUnchanged runs the command, which must change no file and return an error with the given text.
func (h *rollbackHost) leavesUnchanged(want string, args ...string) {
	h.Helper()
	before := h.files()
	if err := h.run(args...); !strings.Contains(fmt.Sprint(err), want) {
		h.Errorf("error %v, want %q", err, want)
	}
	if !maps.Equal(before, h.files()) {
		h.Errorf("%s: the files changed", want)
	}
}

func TestRepeatedRollbackKeepsConsulsWrites(t *testing.T) {
	h := newRollbackHost(t)
	h.prepare()
	h.leavesUnchanged("<nil>")
	h.check(h.startConsul().Close())
	h.leavesUnchanged("<nil>")
	writeFile(t, "data/lictor/adopted.json", "{}")
	h.leavesUnchanged("save a new export")
}

func TestInterruptedRollbackStartsOver(t *testing.T) {
	h := newRollbackHost(t)
	writeFile(t, "data/"+stagedDir+"/raft/snapshots/1-42-0/state.bin", "partial")
	aside := "data/" + replacedDir(1)
	h.check(os.Mkdir(aside, 0o700))
	h.check(os.Rename("data/raft", aside+"/raft"))
	h.prepare()
	h.check(os.Rename("data/"+replacedDir(2)+"/lictor", "data/lictor")) // undoes the last step
	h.prepare()
}

func TestRollbackRefusesTheWrongExport(t *testing.T) {
	h := newRollbackHost(t)
	for want, change := range map[string]func(*rollbackHost){
		"Lictor's format":   func(h *rollbackHost) { h.state = "\xaclictor-state" },
		"no target version": func(h *rollbackHost) { h.meta.ConsulVersion = "" },
		`datacenter "dc2"`:  func(h *rollbackHost) { h.meta.Datacenter = "dc2" },
	} {
		changed := *h
		change(&changed)
		changed.leavesUnchanged(want)
	}
	h.meta.Configuration.Servers = h.meta.Configuration.Servers[:1]
	self := "-server=" + rollbackNode + "=127.0.0.1:8300"
	h.leavesUnchanged("not among the servers")
	h.leavesUnchanged("invalid -server", "-server=s1=127.0.0.1:8300")
	h.leavesUnchanged("repeats", self, self)
	h.prepare("-server="+rollbackPeer+"=127.0.0.2:8300", self)
}

func TestRollbackRefusesARunningAgent(t *testing.T) {
	tier.Slow(t)
	h := newRollbackHost(t)
	lock, err := os.Open("data/lictor/lock")
	h.check(err)
	h.check(filelock.TryLock(lock))
	h.leavesUnchanged("stop Lictor")
	h.check(lock.Close())
	defer h.startConsul().Close()
	h.leavesUnchanged("stop the agent")
}

func TestRollbackDecryptsFiles(t *testing.T) {
	h := newRollbackHost(t)
	writeFile(t, "key", strings.Repeat("B", 42)+"A=")
	keys, err := atrest.Load("key", false)
	h.check(err)
	var keyring atrest.Keyring
	keyring.SetKeys(keys)
	h.check(keyring.Reencrypt("data/lictor/acl-tokens.json"))
	h.check(keyring.Reencrypt("data/lictor/services/new"))
	h.leavesUnchanged("encryption_at_rest.key_file")
	writeFile(t, "config/b.hcl", `encryption_at_rest { key_file = "key" }`)
	h.prepare()
}

func TestRollbackReadsASeparateDataDirectory(t *testing.T) {
	h := newRollbackHost(t)
	h.check(os.Rename("data/lictor", "own"))
	writeFile(t, "own/node-id", rollbackNode)
	h.prepare("-lictor-data-dir=own")
}

func TestRollbackAsRootKeepsTheOwner(t *testing.T) {
	h := newRollbackHost(t)
	if filepath.WalkDir("data", func(name string, _ fs.DirEntry, _ error) error { return os.Chown(name, 1234, 1235) }) != nil {
		t.Skip("needs root")
	}
	h.prepare()
	h.check(filepath.Walk("data", func(name string, info fs.FileInfo, err error) error {
		h.check(err)
		if s := info.Sys().(*syscall.Stat_t); s.Uid != 1234 || s.Gid != 1235 || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s: owner %d:%d, mode %v", name, s.Uid, s.Gid, info.Mode())
		}
		return nil
	}))
}
