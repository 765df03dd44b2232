//go:build e2e && linux

package production

import (
	"os/exec"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// TestPrograms runs programs that use Consul at the same time, with the policies and settings of docs/operations/programs.md,
// and client libraries with those of docs/guides/applications.md. Each subtest checks its program, waits for the leader change,
// and checks it again.
func TestPrograms(t *testing.T) {
	requirePrograms(t)
	s := startSite(t)
	s.runPrograms(t, s.api(t, clientAddr), map[string]func(*programHost){
		"nomad": testNomad, "vault": testVault, "patroni": testPatroni, "traefik": testTraefik, "prometheus": testPrometheus,
		"spring": testSpring, "py-consul": testPyConsul,
	})
}

func requirePrograms(t *testing.T) {
	for _, program := range []string{"nomad", "vault", "patroni", "postgres", "psql", "traefik", "prometheus", "python3"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("%v; install the programs with PATH=$(.ci/programs DIR):$PATH", err)
		}
	}
}

// runPrograms runs each program's subtest on the client agent's host, and kills the leader once all are ready. acls serves /v1/acl.
func (s *site) runPrograms(t *testing.T, acls *proccluster.API, programs map[string]func(*programHost)) {
	var ready, finished sync.WaitGroup
	changed := make(chan struct{})
	for name, test := range programs {
		ready.Add(1)
		isReady := sync.OnceFunc(ready.Done)
		// t.Parallel would run only as many subtests at once as there are CPUs.
		finished.Go(func() {
			defer isReady() // the subtest may fail early, or not be selected
			t.Run(name, func(t *testing.T) {
				test(&programHost{
					T: t, host: s.hosts[clientAddr], agent: s.api(t, clientAddr), acls: acls, caFile: s.caFile, dir: t.TempDir(),
					leaderChange: func() { isReady(); <-changed },
				})
			})
		})
	}
	defer finished.Wait()
	defer close(changed)
	ready.Wait()
	s.leader(t).agent().Kill()
	killed := time.Now()
	t.Logf("%s leads %s after the kill", s.leader(t).addr, time.Since(killed).Round(time.Millisecond))
}
