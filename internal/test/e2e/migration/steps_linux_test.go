//go:build e2e

package migration

import (
	"encoding/json"
	"slices"
	"testing"

	"lictor/cmd/lictor/preflight"
	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/upgradesteps"
)

// TestBlockingSteps requires that the check blocks each affected set-up of Consul, and that a cutover in place works after the step.
func TestBlockingSteps(t *testing.T) {
	var blocking []string
	for _, n := range preflight.MigrationNotes() {
		if n.Blocking {
			blocking = append(blocking, n.ID)
		}
	}
	cases := upgradesteps.MigrationCases()
	upgradesteps.Require(t, cases, blocking)
	consul := findConsul(t)
	procedure := upgradesteps.Procedure{
		Binary: consul, Token: managementToken, Env: []string{"CONSUL=" + consul},
		Configure: configureConsul, Blockers: migrationBlockers, ReplaceServer: cutOverServer,
	}
	procedure.Run(t, slices.DeleteFunc(cases, func(c upgradesteps.Case) bool { return c.NotInConsul }))
}

func configureConsul(a *proccluster.Agent) {
	a.Settings["disable_update_check"] = true
	delete(a.Ports, "grpc_tls") // Consul 1.7 does not have this port
}

func migrationBlockers(t *testing.T, a *proccluster.Agent, flags []string) (blockers []string) {
	check := a.CLI(append([]string{"migrate", "check"}, flags...)...)
	check.Path = proccluster.Binary()
	out, err := check.Run()
	var report struct {
		Blockers []struct{ Problem, Remedy string }
	}
	if json.Unmarshal([]byte(out), &report) != nil {
		t.Fatalf("the check printed no report: %v\n%s", err, out)
	}
	for _, b := range report.Blockers {
		blockers = append(blockers, b.Problem+" "+b.Remedy)
	}
	return blockers
}

func cutOverServer(t *testing.T, server *proccluster.Agent) {
	c := &cluster{T: t, dir: t.TempDir(), consul: server.Path, lictor: proccluster.Binary()}
	c.ignoreConsul(server.Process)
	c.check(cutOverInPlace(c, []*agent{{process: server, c: c}}, func(s *agent, _ []string) bool {
		s.start(c.lictor, "-await-restore")
		return true
	}, "-writes-stopped")) // a single voter cannot be fenced
}
