//go:build e2e && linux

package clientcompat

import (
	"errors"
	"fmt"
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

// A setup starts a cluster and stores a client's data. It fails the test on an error.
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
