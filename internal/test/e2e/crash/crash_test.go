//go:build e2e

package crash

import (
	"context"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

func envUint(t *testing.T, name string, fallback uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return fallback
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// TestNoAcknowledgedWriteIsLost kills and restarts a single server CRASH_ROUNDS times (default 50), with the seed CRASH_SEED
// (default random). If CRASH_KEYS names a key file, the data is encrypted at rest.
func TestNoAcknowledgedWriteIsLost(t *testing.T) {
	seed := envUint(t, "CRASH_SEED", rand.Uint64())
	t.Logf("CRASH_SEED=%d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	s, clients := newServer(t, "server", t.TempDir()), newClients()
	s.useKeyFile(os.Getenv("CRASH_KEYS"))
	var times []time.Duration
	writes := 0
	for round := range int(envUint(t, "CRASH_ROUNDS", 50)) {
		start := time.Now()
		proccluster.Must(t, s.Start())
		if err := s.waitWritable(); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		elapsed := time.Since(start)
		times = append(times, elapsed)
		checkSeqs(t, readSeqs(t, s), clients)
		if t.Failed() {
			t.Fatalf("round %d has failed with CRASH_SEED=%d", round, seed)
		}
		writes += loadUntilKilled(t, random, s, clients)
		damage := "unchanged"
		if random.IntN(2) == 0 {
			damage = tearTail(t, random, s.dataDir(), clients)
		}
		t.Logf("round %d: first write after %s, log %s", round, elapsed.Round(time.Millisecond), damage)
		if round%5 == 4 {
			checkDamagedCopy(t, random, s)
		}
	}
	slices.Sort(times)
	median := times[len(times)/2]
	t.Logf("%d rounds, %d writes; start to first write: median %s, longest %s", len(times), writes,
		median.Round(time.Millisecond), times[len(times)-1].Round(time.Millisecond))
}

// loadUntilKilled writes to the server, kills it after a random delay and returns the number of writes sent.
func loadUntilKilled(t *testing.T, random *rand.Rand, s *server, clients []*client) int {
	t.Helper()
	before := totalWrites(clients)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	kill := time.AfterFunc(time.Duration(20+random.IntN(1200))*time.Millisecond, s.Kill)
	defer kill.Stop()
	load(ctx, t, s, clients)
	<-s.Exited()
	return totalWrites(clients) - before
}

func totalWrites(clients []*client) int {
	n := 0
	for _, c := range clients {
		for _, i := range c.items {
			n += i.lastSeq
		}
	}
	return n
}

// checkDamagedCopy starts a server on a copy of the data directory that is damaged at a random offset. The server must refuse to
// start if the damage is detectable, and otherwise must have all data that precedes the damage.
func checkDamagedCopy(t *testing.T, random *rand.Rand, s *server) {
	t.Helper()
	other := newServer(t, s.Name, t.TempDir())
	other.useKeyFile(s.keyFile)
	other.Ports, other.API = s.Ports, s.API // the Raft configuration contains the address
	proccluster.Must(t, os.CopyFS(other.dataDir(), os.DirFS(s.dataDir())))
	damage, ok := corruptSegment(t, random, other.dataDir())
	if !ok {
		return
	}
	proccluster.Must(t, other.Start())
	defer other.Kill()
	err := other.waitWritable()
	if !other.Running() {
		other.allowExit() // the cases below decide whether the server had to refuse
	}
	switch {
	case damage.detectable && err == nil:
		t.Errorf("copy %s: server started despite the corruption", damage.description)
	case damage.detectable && !strings.Contains(err.Error(), "is damaged at byte"):
		t.Errorf("copy %s: startup error does not report the corruption: %v", damage.description, err)
	case err != nil && strings.Contains(err.Error(), "is damaged: it ends at entry"): // truncated to before the latest snapshot
	case !damage.detectable && err != nil:
		t.Errorf("copy %s: %v", damage.description, err)
	case !damage.detectable:
		found := readSeqs(t, other)
		for name, n := range damage.minSeqs {
			if !strings.HasPrefix(name, "del/") && found[name] < n {
				t.Errorf("copy %s: %s is at %d, want at least %d, which precedes the damage", damage.description, name, found[name], n)
			}
		}
	}
	t.Logf("copy %s: passed: %t", damage.description, !t.Failed())
}
