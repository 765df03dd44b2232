//go:build e2e && linux

package routine

import (
	"log"
	"os"
	"os/exec"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// sessionExpiry is twice the longest session TTL of the applications. By then the leader has invalidated a session without renewals.
const sessionExpiry = 30 * time.Second

func TestMain(m *testing.M) {
	for _, program := range []string{"patroni", "postgres", "psql"} {
		if _, err := exec.LookPath(program); err != nil {
			log.Fatalf("%v; install the programs with PATH=$(.ci/programs DIR):$PATH", err)
		}
	}
	if err := proccluster.EnableLoopback(); err != nil {
		log.Fatalf("%v: run make e2e SUITE=routine", err)
	}
	os.Exit(m.Run())
}

func TestRoutine(t *testing.T) { runOperations(t, routineOperations) }

// TestHostTurnover has the operations that take too long for TestRoutine.
func TestHostTurnover(t *testing.T) { runOperations(t, turnoverOperations) }

// runOperations requires that no application notices the operations, and that every agent renews its certificate afterwards.
func runOperations(t *testing.T, operations []operation) {
	s := startScenario(t, withACLs)
	defer s.stop()
	s.expectUndisturbed("the start")
	for _, operation := range operations {
		t.Logf("%s %s", time.Now().Format(timeFormat), operation.name)
		operation.run(s)
		s.expectUndisturbed(operation.name)
	}
	awaitRenewals := s.expectRenewals()
	time.Sleep(sessionExpiry)
	awaitRenewals()
	s.expectUndisturbed("the wait for session expiry")
}

func TestApplicationsNoticeDisturbances(t *testing.T) {
	s := startScenario(t, withACLs)
	s.expectUndisturbed("the start")
	first := s.clients[0]
	notice := func(names ...string) {
		for _, name := range names {
			o := s.observers[name]
			proccluster.Eventually(t, name+" notices", proccluster.True(func() bool {
				o.verify()
				findings := o.takeFindings()
				if findings != "" {
					t.Logf("%s noticed %s", name, findings)
				}
				return findings != ""
			}))
		}
	}

	// SIGTERM makes a client agent leave. Its failed connections are tolerated, so the applications must notice the effects.
	first.restarts.Add(1)
	proccluster.Must(t, first.Stop())
	notice("DNS", "service list watcher", "health watcher", "lictor watch", "lictor lock", "Patroni")
	first.restarts.Add(1) // the agent is still down
	notice("KV client", "new HTTPS connections")
	for _, i := range s.api.instances {
		i.proxy.Kill()
	}
	notice("mesh traffic")
}

// A scenario is a cluster with its applications.
type scenario struct {
	*cluster
	api       *deployment
	observers map[string]*observer // by application

	spares      []*agent  // client agents that miss the rotations
	spareExpiry time.Time // by when their certificates have expired
}

func startScenario(t *testing.T, acls aclMode) *scenario {
	s := &scenario{cluster: startCluster(t, acls), observers: map[string]*observer{}}
	s.api = startDeployment(s.cluster)
	for _, application := range applications {
		o := newObserver()
		s.observers[application.name] = o
		t.Cleanup(o.stop)
		application.start(s, o)
	}
	return s
}

// stop ends the applications' requests, and reports what is left. Call it before the test's cleanups stop any process.
func (s *scenario) stop() {
	for name, o := range s.observers {
		o.stop()
		if findings := o.takeFindings(); findings != "" {
			s.t.Errorf("%s noticed %s", name, findings)
		}
		s.t.Logf("%s: %d observations, %d failed connections to a restarting agent", name, o.succeeded.Load(), o.tolerated.Load())
	}
}

// expectUndisturbed ends the test if an application has noticed anything.
func (s *scenario) expectUndisturbed(operation string) {
	s.t.Helper()
	for name, o := range s.observers {
		o.verify()
		if findings := o.takeFindings(); findings != "" {
			s.t.Errorf("during %s, %s noticed %s", operation, name, findings)
		}
	}
	if s.t.Failed() {
		s.t.FailNow()
	}
}
