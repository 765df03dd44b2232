package raftstore

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/atrest"
	"lictor/internal/snapshot"
	"lictor/internal/state"
	"lictor/internal/test/kit/tier"
	"lictor/raftstore/storage"
)

// newKeyLine returns a line of a key file with a random key.
func newKeyLine() string {
	key := make([]byte, atrest.KeySize)
	rand.Read(key)
	return base64.StdEncoding.EncodeToString(key) + "\n"
}

// newKeyring returns a keyring with the given key file lines.
func newKeyring(t testing.TB, plain bool, lines ...string) *atrest.Keyring {
	t.Helper()
	ring := new(atrest.Keyring)
	loadKeys(t, ring, plain, lines...)
	return ring
}

func loadKeys(t testing.TB, ring *atrest.Keyring, plain bool, lines ...string) {
	t.Helper()
	if len(lines) == 0 {
		ring.SetKeys(nil)
		return
	}
	path := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(path, []byte(strings.Join(lines, "")), 0o600); err != nil {
		t.Fatal(err)
	}
	keys, err := atrest.Load(path, plain)
	if err != nil {
		t.Fatal(err)
	}
	ring.SetKeys(keys)
}

// filesWith lists the files under dir that contain text.
func filesWith(t testing.TB, dir, text string) (files []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		if bytes.Contains(content, []byte(text)) {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

const plaintext = "a value that nobody is to see"

func TestNothingIsPlaintextOnDisk(t *testing.T) {
	for _, backend := range []string{storage.BackendWAL, storage.BackendBolt} {
		t.Run(backend, func(t *testing.T) {
			dir, ring := t.TempDir(), newKeyring(t, false, newKeyLine())
			change := func(c *Config) { c.Dir, c.Backend, c.AtRest = dir, backend, ring }
			n := open(t, change)
			for i := range 50 {
				put(t, n, fmt.Sprint("key/", i), plaintext)
			}
			s := &Service{Node: n}
			var archive bytes.Buffer
			save := func() {
				archive.Reset()
				if err := s.Save(context.Background(), acl.AllowAll(), state.ReadOptions{}, &archive, func(uint64, state.ReadMeta) {}); err != nil {
					t.Fatal(err)
				}
			}
			save()
			if index, err := snapshot.Verify(bytes.NewReader(archive.Bytes()), n.Schema.Tables...); err != nil || index == 0 {
				t.Fatalf("snapshot index is %d: %v", index, err)
			}
			if _, err := s.Restore(context.Background(), acl.AllowAll(), bytes.NewReader(archive.Bytes())); err != nil {
				t.Fatal(err)
			}
			put(t, n, "last", plaintext)
			if found := filesWith(t, dir, "nobody is to see"); found != nil {
				t.Errorf("found plaintext in %v", found)
			}
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}
			change2 := func(c *Config) { change(c); c.Backend = otherBackend(backend) }
			for _, configure := range []func(*Config){change, change2, change} {
				n = open(t, configure)
				if value(n, "key/7") != plaintext || value(n, "last") != plaintext {
					t.Error("data is missing after a restart")
				}
				if err := n.Stop(); err != nil {
					t.Fatal(err)
				}
				if found := filesWith(t, dir, "nobody is to see"); found != nil {
					t.Errorf("found plaintext in %v", found)
				}
			}
		})
	}
}

// reencryptAndRestart re-encrypts, restarts to compact raft.db, and checks that no data under an old key remains.
func reencryptAndRestart(t *testing.T, n *Node, change func(*Config)) *Node {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := n.Reencrypt(ctx); err != nil {
		t.Fatal(err)
	}
	u, err := n.KeyUsage()
	if err != nil {
		t.Fatal(err)
	}
	key := ""
	if id, ok := n.AtRest.Keys().PrimaryID(); ok {
		key = id.String()
	}
	if u.Stale(key) {
		t.Fatalf("data under an old key remains: %+v", u)
	}
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	n = open(t, change)
	if u, err := n.KeyUsage(); err != nil || u.Remains {
		t.Errorf("after a restart: %+v, %v", u, err)
	}
	return n
}

// Enabling encryption, rotating the key and disabling encryption each leave no data in the previous form.
func TestEnableRotateAndDisableEncryption(t *testing.T) {
	tier.Slow(t)
	for _, backend := range []string{storage.BackendWAL, storage.BackendBolt} {
		t.Run(backend, func(t *testing.T) {
			dir, ring := t.TempDir(), new(atrest.Keyring)
			change := func(c *Config) { c.Dir, c.Backend, c.AtRest = dir, backend, ring }
			n := open(t, change)
			for i := range 300 {
				put(t, n, fmt.Sprint("key/", i), plaintext+strings.Repeat(".", 1000))
			}
			if filesWith(t, dir, "nobody is to see") == nil {
				t.Fatal("found no plaintext before enabling encryption")
			}
			first, second := newKeyLine(), newKeyLine()
			loadKeys(t, ring, false, first)
			put(t, n, "new", plaintext)
			n = reencryptAndRestart(t, n, change)
			if found := filesWith(t, dir, "nobody is to see"); found != nil {
				t.Errorf("after enabling encryption, found plaintext in %v", found)
			}
			old := ring.Keys().IDs()[0]
			loadKeys(t, ring, false, second, first)
			put(t, n, "newer", plaintext)
			n = reencryptAndRestart(t, n, change)
			if found := filesWith(t, dir, string(old[:])); found != nil {
				t.Errorf("after the rotation, found the old key ID in %v", found)
			}
			loadKeys(t, ring, true, second)
			put(t, n, "newest", plaintext)
			n = reencryptAndRestart(t, n, change)
			defer n.Stop()
			loadKeys(t, ring, true)
			for _, key := range []string{"key/7", "new", "newer", "newest"} {
				if !strings.HasPrefix(value(n, key), plaintext) {
					t.Errorf("%s is lost", key)
				}
			}
			put(t, n, "last", plaintext)
		})
	}
}

func TestStartWithoutTheKey(t *testing.T) {
	for _, backend := range []string{storage.BackendWAL, storage.BackendBolt} {
		t.Run(backend, func(t *testing.T) {
			dir, good := t.TempDir(), newKeyring(t, false, newKeyLine())
			n := open(t, func(c *Config) { c.Dir, c.Backend, c.AtRest = dir, backend, good })
			put(t, n, "key", plaintext)
			if _, _, err := n.snapshots.openLatest(); err != nil {
				t.Fatal(err)
			}
			put(t, n, "key", plaintext)
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}
			id := good.Keys().IDs()[0].String()
			for _, ring := range []*atrest.Keyring{nil, new(atrest.Keyring), newKeyring(t, false, newKeyLine()), newKeyring(t, true, newKeyLine())} {
				for _, b := range []string{storage.BackendWAL, storage.BackendBolt} {
					c := testConfig(dir)
					c.Backend, c.AtRest = b, ring
					s, err := storage.Open(c.storageConfig())
					if err == nil {
						s.Close()
						t.Fatal("the store opened without its key")
					}
					if !strings.Contains(err.Error(), id) || !strings.Contains(err.Error(), "encryption_at_rest.key_file") || ring.Keys() != nil && !strings.Contains(err.Error(), ring.Keys().Path()) {
						t.Errorf("the error lacks the key ID, setting or path: %v", err)
					}
				}
			}
			n = open(t, func(c *Config) { c.Dir, c.Backend, c.AtRest = dir, backend, good })
			defer n.Stop()
			if value(n, "key") != plaintext {
				t.Error("data is missing")
			}
		})
	}
}

// Each server has its own key. A joining server gets a snapshot and then the log.
func TestServersWithDifferentKeys(t *testing.T) {
	ring := new(atrest.Keyring)
	a := open(t, func(c *Config) { c.AtRest = ring })
	defer a.Stop()
	for i := range 100 {
		put(t, a, fmt.Sprint("key/", i), plaintext+strings.Repeat(".", 2000))
	}
	loadKeys(t, ring, false, newKeyLine())
	if err := a.Reencrypt(t.Context()); err != nil {
		t.Fatal(err)
	}
	b := addFollower(t, a, "two", func(c *Config) { c.AtRest = newKeyring(t, false, newKeyLine()) })
	defer b.Stop()
	put(t, a, "last", plaintext)
	if err := b.reads.awaitApplied(t.Context(), a.applied.Index()); err != nil {
		t.Fatal(err)
	}
	if value(b, "last") != plaintext || !strings.HasPrefix(value(b, "key/99"), plaintext) {
		t.Error("the follower is missing data")
	}
	if err := b.Reencrypt(t.Context()); err != nil {
		t.Error(err)
	}
	put(t, a, "last", plaintext+"!")
	if err := b.reads.awaitApplied(t.Context(), a.applied.Index()); err != nil || value(b, "last") != plaintext+"!" {
		t.Error("the follower stopped replicating:", err)
	}
	for _, n := range []*Node{a, b} {
		if found := filesWith(t, n.Dir, "nobody is to see"); found != nil {
			t.Errorf("found plaintext in %v", found)
		}
	}
}

// BenchmarkApplyAtRest is BenchmarkApply with and without encryption.
func BenchmarkApplyAtRest(b *testing.B) {
	for _, keyed := range []bool{false, true} {
		b.Run(fmt.Sprint("encrypted=", keyed), func(b *testing.B) {
			n := open(b, func(c *Config) {
				if keyed {
					c.AtRest = newKeyring(b, false, newKeyLine())
				}
			})
			defer n.Stop()
			b.SetParallelism(32)
			b.RunParallel(func(pb *testing.PB) {
				for i := 0; pb.Next(); i++ {
					put(b, n, fmt.Sprint("key/", i%1000), "value")
				}
			})
		})
	}
}
