//go:build e2e && linux

package routine

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"lictor/internal/test/kit/patroni"
	"lictor/internal/test/kit/proccluster"
)

// startLockHolder runs lictor lock with its defaults on each client agent. The first must retain the lock, and the others keep waiting.
func startLockHolder(s *scenario, o *observer) {
	const childOutput = "the job started"
	token := s.newToken("job", `key_prefix "job/" { policy = "write" }`, writeSessions)
	for i, a := range s.clients {
		p := proccluster.StartDaemon(s.t, "lictor lock on "+a.Name, a.CLI("lock", "-token="+token, "job", "echo "+childOutput+"; exec sleep infinity"))
		want := 0
		if i == 0 {
			want = 1
			proccluster.Must(s.t, p.WaitLog(childOutput))
		}
		o.invariants = append(o.invariants, keepsRunning(p.Process), func() error {
			return expect(strings.Count(p.Log(), childOutput) == want, "%s must start its command %d times: %s", p.Name, want, p.LogTail())
		})
	}
	o.invariants = append(o.invariants, retainsLock(s, "job/.lock"))
}

// startPatroni runs a primary and a replica with Patroni's default timing. They must retain their roles, sessions and DNS names.
func startPatroni(s *scenario, o *observer) {
	token := s.newToken("patroni", `key_prefix "service/postgres/" { policy = "write" }`, `service "postgres" { policy = "write" }`, writeSessions)
	dir := s.t.TempDir()
	for i, tag := range []string{"primary", "replica"} {
		a := s.clients[i]
		member, config := patroni.Member{Name: a.Name, Index: i}, filepath.Join(dir, a.Name+".yaml")
		s.write(config, member.Config(dir, "")+fmt.Sprintf("consul: {url: %q, cacert: %q, token: %q, register_service: true}", a.URL, a.caFile, token))
		command := proccluster.Command{Path: "patroni", Args: []string{config}, Dir: dir, Env: proccluster.Environ("HOME="+dir, "LC_ALL=C")}
		p := proccluster.StartDaemon(s.t, "Patroni on "+a.Name, command)
		s.awaitInstance("/v1/health/service/postgres?passing&tag="+tag, member.Port())

		// A demotion restarts PostgreSQL, and a promotion ends its recovery.
		state := proccluster.Command{Path: "psql", Args: member.QueryArgs("SELECT pg_is_in_recovery(), pg_postmaster_start_time()")}
		o.invariants = append(o.invariants,
			keepsRunning(p.Process), unchanged(s, "the "+tag, state.Run), retainsLock(s, "service/postgres/members/"+member.Name))
		resolver := s.clients[1-i]
		o.steady(via(resolver, func() error {
			ports, err := lookup(resolver, tag+".postgres")
			return cmp.Or(err, expect(slices.Equal(ports, []int{member.Port()}), "the %s resolves to the ports %v", tag, ports))
		}))
	}
	o.invariants = append(o.invariants, retainsLock(s, patroni.LeaderKey))
}

// retainsLock returns an invariant that fails once a held lock was released, even if the same session has acquired it again.
func retainsLock(s *scenario, key string) func() error {
	return unchanged(s, "the lock on "+key, func() (string, error) {
		var entries []struct {
			Session                string
			CreateIndex, LockIndex uint64
		}
		err := s.servers[0].Call("GET", "/v1/kv/"+key, nil, &entries)
		return fmt.Sprintf("%+v", entries), cmp.Or(err, expect(len(entries) == 1 && entries[0].Session != "", "no session holds %s", key))
	})
}

// unchanged returns an invariant that holds while read returns its present result.
func unchanged(s *scenario, subject string, read func() (string, error)) func() error {
	before, err := read()
	proccluster.Must(s.t, err)
	return func() error {
		after, err := read()
		return cmp.Or(err, expect(after == before, "%s changed from %s to %s", subject, before, after))
	}
}

// keepsRunning returns an invariant that reports a process's exit, in place of the process's cleanup.
func keepsRunning(p *proccluster.Process) func() error {
	return func() error {
		if p.Running() {
			return nil
		}
		code, err := p.Wait(0)
		return cmp.Or(err, fmt.Errorf("%s exited with code %d: %s", p.Name, code, p.LogTail()))
	}
}
