//go:build e2e && linux

package clientcompat

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const fastElections = "performance { raft_multiplier = 1 }"

// The roles of the agents at which each client runs.
const (
	atServer = "server"
	atClient = "client"
)

// A client uses one agent, and returns an error if a response is wrong or late.
type client func(*proccluster.Agent) error

// A setup starts a cluster and stores a client's data. It fails the test on an error, so that TestControl never takes that for a symptom.
type setup func(t *testing.T, binary string) (*proccluster.Cluster, client)

// A scenario is one kind of client, with its own cluster.
type scenario struct {
	name  string
	setup setup
	roles []string
}

var bothRoles = []string{atServer, atClient}

var scenarios = []scenario{
	{"unread-responses", withOneServer(unreadResponses), bothRoles},
	{"headers-before-bodies", headersBeforeBodies, bothRoles},
	{"slow-readers", withOneServer(slowReaders), bothRoles},
	{"slow-uploaders", withOneServer(slowUploaders), bothRoles},
	{"reads-at-quota", withOneServer(readsAtQuota), bothRoles},
	{"short-timeouts", withOneServer(shortTimeouts), bothRoles},
	{"silent-server", silentServer, []string{atClient}}, // a server has no other route to the leader
	{"half-closed-lists", withOneServer(halfClosedLists), bothRoles},
	{"half-closed-reads", withOneServer(halfClosedReads), bothRoles},
	{"half-closed-writes", withOneServer(halfClosedWrites), bothRoles},
	{"nginx", withOneServer(behindNginx), bothRoles},
}

func withOneServer(prepare func(t *testing.T, server *proccluster.Agent) client) setup {
	return func(t *testing.T, binary string) (*proccluster.Cluster, client) {
		c := proccluster.Start(t, proccluster.Config{Servers: 1, Clients: 1, Binary: binary, HCL: fastElections})
		return c, prepare(t, c.Server(0))
	}
}

// run runs the client at each role, and returns all its errors.
func (s setup) run(t *testing.T, binary string, roles ...string) (failures error) {
	c, use := s(t, binary)
	for _, a := range c.Agents() {
		defer a.Kill()
	}
	agents := map[string]*proccluster.Agent{atServer: c.Server(0), atClient: c.Client(0)}
	for _, role := range roles {
		start := time.Now()
		if err := use(agents[role]); err != nil {
			failures = errors.Join(failures, fmt.Errorf("at the %s agent: %w", role, err))
		}
		t.Logf("%s agent: %.1f s", role, time.Since(start).Seconds())
	}
	return failures
}

func TestClients(t *testing.T) {
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			proccluster.Must(t, s.setup.run(t, proccluster.Binary(), s.roles...))
		})
	}
}

// The scenarios must find each known bug of a release, by its symptom.
func TestControl(t *testing.T) {
	for _, known := range []struct{ release, scenario, role, symptom string }{
		{"0.6.0", "slow-readers", atClient, "bystander's read: no response"},
		{"0.6.0", "slow-uploaders", atClient, "bystander's write: no response"},
		{"0.6.0", "reads-at-quota", atClient, "status 429"},
		{"0.6.0", "short-timeouts", atClient, "no retry succeeded"},
		{"0.6.0", "half-closed-lists", atServer, "status 500"},
		{"0.6.0", "half-closed-reads", atClient, "status 500"},
		{"0.6.0", "half-closed-writes", atClient, "status 500"},
		{"0.7.0", "unread-responses", atClient, "bystander's list: no response"},
		{"0.7.0", "headers-before-bodies", atClient, "i/o timeout"},
		{"0.7.0", "silent-server", atClient, "no retry succeeded"},
	} {
		t.Run(known.scenario, func(t *testing.T) {
			t.Parallel()
			s := scenarios[slices.IndexFunc(scenarios, func(s scenario) bool { return s.name == known.scenario })]
			err := s.setup.run(t, proccluster.Released(known.release).Binary(), known.role)
			if t.Logf("%s: %v", known.release, err); err == nil || !strings.Contains(err.Error(), known.symptom) {
				t.Errorf("want an error with %q", known.symptom)
			}
		})
	}
}
