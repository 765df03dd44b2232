//go:build e2e

package crash

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io/fs"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// TestEncryptedClusterLosesNoWrites runs three servers with encryption at rest, TLS and gossip encryption. In each of
// CRASH_ENCRYPTED rounds (default 30) it kills a server under load during key rotation and may append a torn write to its WAL.
// Every server must have every acknowledged write, also after the old keys are removed, and no data file may contain plaintext.
func TestEncryptedClusterLosesNoWrites(t *testing.T) {
	seed := envUint(t, "CRASH_SEED", mathrand.Uint64())
	t.Logf("CRASH_SEED=%d", seed)
	random := mathrand.New(mathrand.NewPCG(seed, 2))
	servers := newCluster(t)
	gossipKey := enableEncryption(t, servers)
	servers.start(t)
	w := &workload{servers: servers}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { w.run(ctx); close(done) }() // stops when ctx is canceled
	for round := range int(envUint(t, "CRASH_ENCRYPTED", 30)) {
		if round%3 == 1 {
			gossipKey = servers.rotateGossipKey(t, gossipKey)
		}
		victim := servers[random.IntN(3)]
		if round%2 == 0 {
			victim = servers.leader(t)
		}
		rotated := make(chan struct{})
		if random.IntN(2) == 0 {
			victim.addKey(t)
		}
		go func() { // returns at the latest when the server is killed
			_ = victim.Call("PUT", "/v1/agent/at-rest/rotate", nil, nil)
			close(rotated)
		}()
		time.Sleep(time.Duration(random.IntN(600)) * time.Millisecond)
		victim.Kill()
		<-rotated
		damage := victim.maybeTearTail(t, random)
		proccluster.Must(t, victim.Start())
		if err := victim.waitWritable(); err != nil {
			t.Fatalf("round %d, log %s: %s did not recover: %v", round, damage, victim.Name, err)
		}
		if round%5 == 4 {
			w.verify(t, servers)
		}
		if t.Failed() {
			t.Fatalf("round %d, log %s, has failed with CRASH_SEED=%d", round, damage, seed)
		}
		t.Logf("round %d: %s killed, log %s", round, victim.Name, damage)
	}
	cancel()
	<-done
	w.verify(t, servers)
	for _, s := range servers {
		s.removeOldKeys(t)
	}
	for _, s := range servers {
		s.Kill()
	}
	servers.start(t)
	w.verify(t, servers)
	for _, s := range servers {
		s.checkNoPlaintext(t, counterPrefix)
	}
	t.Logf("%d writes in %d keys", w.sent, len(w.counters))
}

// enableEncryption configures encryption at rest, TLS and gossip encryption, and returns the gossip key.
func enableEncryption(t *testing.T, servers cluster) (gossipKey string) {
	t.Helper()
	dir := t.TempDir()
	runTLS := func(args ...string) {
		_, err := proccluster.Command{Path: proccluster.Binary(), Args: append([]string{"tls"}, args...), Dir: dir}.Run()
		proccluster.Must(t, err)
	}
	runTLS("ca", "create")
	gossipKey = newKey()
	for i, s := range servers {
		runTLS("cert", "create", "-server", "-dc=dc1")
		leaf := filepath.Join(dir, fmt.Sprintf("dc1-server-consul-%d", i))
		s.Set(map[string]any{"encrypt": gossipKey, "tls": map[string]any{
			"defaults":     map[string]any{"ca_file": filepath.Join(dir, "consul-agent-ca.pem"), "cert_file": leaf + ".pem", "key_file": leaf + "-key.pem", "verify_incoming": true, "verify_outgoing": true},
			"internal_rpc": map[string]any{"verify_server_hostname": true},
		}})
		s.useKeyFile(filepath.Join(s.dir, "keys"))
		writeFile(t, s.keyFile, []byte(newKey()+"\n"))
	}
	return gossipKey
}

func newKey() string {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	return base64.StdEncoding.EncodeToString(key)
}

// addKey prepends a new at-rest key to the server's key file.
func (s *server) addKey(t *testing.T) {
	t.Helper()
	writeFile(t, s.keyFile, append([]byte(newKey()+"\n"), readFile(t, s.keyFile)...))
}

// rotateGossipKey installs and activates a new gossip key, removes the old one and returns the new one.
func (servers cluster) rotateGossipKey(t *testing.T, old string) string {
	t.Helper()
	key := newKey()
	for _, step := range [][2]string{{"POST", key}, {"PUT", key}, {"DELETE", old}} {
		proccluster.Must(t, proccluster.Poll(time.Minute, func() error { // until all members respond
			return servers[0].Call(step[0], "/v1/operator/keyring", map[string]string{"Key": step[1]}, nil)
		}))
	}
	for _, s := range servers {
		s.Settings["encrypt"] = key
	}
	return key
}

// maybeTearTail appends a torn write to the WAL of a stopped server about half of the time, and returns a description of what it
// did.
func (s *server) maybeTearTail(t *testing.T, random *mathrand.Rand) string {
	t.Helper()
	names := segmentFiles(t, s.dataDir())
	name := names[len(names)-1]
	content := readFile(t, name)
	batches := parseBatches(content)
	if random.IntN(2) == 0 || len(batches) == 0 || batches[len(batches)-1].hasIndex {
		return "unchanged"
	}
	return appendTorn(t, random, name, content, batches[len(batches)-1])
}

// removeOldKeys re-encrypts the server's data with its newest key and removes the other keys from the key file.
func (s *server) removeOldKeys(t *testing.T) {
	t.Helper()
	proccluster.Must(t, s.Call("PUT", "/v1/agent/at-rest/rotate", nil, nil))
	var report struct {
		Done   bool
		Under  []struct{ Key string }
		Unused []string
	}
	if err := s.Call("GET", "/v1/agent/at-rest", nil, &report); err != nil || !report.Done || len(report.Under) != 1 {
		t.Fatalf("%s: re-encryption with the newest key is incomplete: %+v, %v", s.Name, report, err)
	}
	keys := strings.Fields(string(readFile(t, s.keyFile)))
	if len(report.Unused) != len(keys)-1 {
		t.Errorf("%s: want all but one of %d keys unused, got %v", s.Name, len(keys), report.Unused)
	}
	writeFile(t, s.keyFile, []byte(keys[0]+"\n"))
}

// checkNoPlaintext checks that no file in the server's data directory contains text.
func (s *server) checkNoPlaintext(t *testing.T, text string) {
	t.Helper()
	scanned := 0
	err := filepath.WalkDir(s.dataDir(), func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return nil // the running server may have removed the file
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return nil
		}
		if scanned++; bytes.Contains(content, []byte(text)) {
			t.Errorf("%s: found plaintext %q in %s", s.Name, text, path)
		}
		return nil
	})
	if err != nil || scanned == 0 {
		t.Errorf("%s: %d files: %v", s.Name, scanned, err)
	}
}
