//go:build e2e && linux

package clientcompat

import (
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const release050, release060 = "lictor-04431816", "lictor-134a1fa1"

// The default is not 0.6.0, because a comparison with it would not notice the return of its regressions.
var release = flag.String("release", proccluster.Bin(release050), "absolute path of the release to compare with")

// The roles of the agents at which each client runs.
const (
	atServer = "server"
	atClient = "client"
)

// A client uses one agent, and returns an error if a response is wrong or late.
type client func(*proccluster.Agent) error

// A scenario is one kind of client. It gets its own cluster of each binary.
type scenario struct {
	name string
	// prepare stores the client's data. It fails the test on an error, so that a broken setup never counts as an outcome.
	prepare func(t *testing.T, server *proccluster.Agent) client
	// failsAt names the roles at which 0.5.0 fails. At any other, a failure of the release does not excuse the build.
	failsAt []string
}

var scenarios = []scenario{
	{name: "slow-readers", prepare: slowReaders},
	{name: "slow-uploaders", prepare: slowUploaders},
	{name: "reads-at-quota", prepare: readsAtQuota},
	{name: "short-timeouts", prepare: shortTimeouts},
	{name: "half-closed-lists", prepare: halfClosedLists, failsAt: []string{atClient}},
	{name: "half-closed-reads", prepare: halfClosedReads, failsAt: []string{atClient}},
	{name: "half-closed-writes", prepare: halfClosedWrites, failsAt: []string{atClient}},
	{name: "nginx", prepare: behindNginx},
}

// run returns the client's error for each role at which it failed.
func (s scenario) run(t *testing.T, label, binary string) map[string]error {
	c := proccluster.Start(t, proccluster.Config{Servers: 1, Clients: 1, Binary: binary, HCL: "performance { raft_multiplier = 1 }"})
	defer c.Server(0).Kill()
	defer c.Client(0).Kill()
	use, failures := s.prepare(t, c.Server(0)), map[string]error{}
	for i, role := range []string{atServer, atClient} {
		start, outcome := time.Now(), "ok"
		if err := use(c.Agents()[i]); err != nil {
			failures[role], outcome = err, err.Error()
		}
		t.Logf("%s, %s agent, %.1f s: %s", label, role, time.Since(start).Seconds(), outcome)
	}
	return failures
}

// regressions returns the build's error for each role at which the release works.
func (s scenario) regressions(t *testing.T, release, build string) map[string]error {
	before, after := s.run(t, "release", release), s.run(t, "build", build)
	for role := range before {
		if after[role] != nil && !slices.Contains(s.failsAt, role) {
			t.Errorf("the release and the build both fail at the %s agent, so the scenario checks nothing", role)
		}
		delete(after, role)
	}
	return after
}

func TestClients(t *testing.T) {
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			for role, err := range s.regressions(t, *release, proccluster.Binary()) {
				t.Errorf("regression at the %s agent: %v", role, err)
			}
		})
	}
}

// The comparison must find each known regression of 0.6.0, by its symptom.
func TestControl(t *testing.T) {
	for _, known := range []struct{ scenario, role, symptom string }{
		{"slow-readers", atClient, "bystander's read: no response"},
		{"slow-uploaders", atClient, "bystander's write: no response"},
		{"reads-at-quota", atClient, "status 429"},
		{"short-timeouts", atClient, "no retry succeeded"},
		{"half-closed-lists", atServer, "status 500"},
	} {
		t.Run(known.scenario, func(t *testing.T) {
			t.Parallel()
			s := scenarios[slices.IndexFunc(scenarios, func(s scenario) bool { return s.name == known.scenario })]
			err := s.regressions(t, proccluster.Bin(release050), proccluster.Bin(release060))[known.role]
			if err == nil || !strings.Contains(err.Error(), known.symptom) {
				t.Errorf("regression at the %s agent is %v, want %q", known.role, err, known.symptom)
			}
		})
	}
}
