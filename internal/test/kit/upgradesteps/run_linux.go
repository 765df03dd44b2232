package upgradesteps

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// A Case is one set-up on which a check blocks, and one way to take the step.
type Case struct {
	Note, Variant string // the ID of the note, and a name if it has several cases
	Blocker       string // a part of the blocker's text
	NotInConsul   bool   // Consul 1.7.3 lacks the feature or the step

	withClient          bool         // adds a client agent without ACL settings, on which the check blocks instead
	config, fixedConfig string       // the server's HCL before and after the step; an empty fixedConfig changes nothing
	setUp, step, verify func(*Scene) // each is optional
}

// A Procedure is an upgrade or a migration.
type Procedure struct {
	Binary string   // that the agents run at first
	Token  string   // for management
	Env    []string // for the process of each case
	// Configure adapts an agent to Binary. It is optional.
	Configure func(*proccluster.Agent)
	// Blockers runs the check against an agent, with the flags that name it and its files.
	Blockers func(t *testing.T, a *proccluster.Agent, flags []string) []string
	// ReplaceServer leaves the server running the binary under test.
	ReplaceServer func(*testing.T, *proccluster.Agent)
}

// Require fails the test unless the cases cover exactly the notes with these IDs.
func Require(t *testing.T, cases []Case, notes []string) {
	for _, id := range notes {
		if !slices.ContainsFunc(cases, func(c Case) bool { return c.Note == id }) {
			t.Errorf("the blocking note %q needs a case in package upgradesteps", id)
		}
	}
	for _, c := range cases {
		if !slices.Contains(notes, c.Note) {
			t.Errorf("the case %q has no blocking note", c.Note)
		}
	}
}

// Run tries one case at a time, each in a network namespace of its own.
func (p Procedure) Run(t *testing.T, cases []Case) {
	for _, c := range cases {
		t.Run(strings.TrimSpace(c.Note+" "+c.Variant), func(t *testing.T) {
			t.Run("isolated", func(t *testing.T) { // Isolate makes its test parallel, and the parent waits for it
				if proccluster.Isolate(t, p.Env...) {
					p.try(t, c)
				}
			})
		})
	}
}

func (p Procedure) try(t *testing.T, c Case) {
	s := p.start(t, c)
	s.run(c.setUp)
	if c.withClient {
		p.awaitBlockers(t, s.client, c.Blocker)
		p.awaitBlockers(t, s.server, "")
	} else {
		p.awaitBlockers(t, s.server, c.Blocker)
	}

	if c.fixedConfig != "" {
		s.server.HCL = s.expand(c.fixedConfig)
		proccluster.Must(t, s.server.WriteConfig())
	}
	s.run(c.step)
	for _, a := range s.agents {
		p.awaitBlockers(t, a, "")
	}

	p.ReplaceServer(t, s.server)
	s.requireCleanStart(s.server)
	if c.withClient {
		proccluster.Must(t, s.client.Stop())
		proccluster.Must(t, s.client.RestartWith(proccluster.Binary()))
		s.requireCleanStart(s.client)
	}
	s.run(c.verify)
}

// awaitBlockers waits until the check's only blockers contain want, or until it has none if want is empty.
// It waits because registrations reach the catalog later, and autopilot's report lags.
func (p Procedure) awaitBlockers(t *testing.T, a *proccluster.Agent, want string) {
	t.Helper()
	flags := []string{"-format=json", "-http-addr=" + a.URL, "-config-file=" + a.WorkDir + "/agent.json", "-config-file=" + a.WorkDir + "/agent.hcl"}
	proccluster.Eventually(t, fmt.Sprintf("the blockers of %s are %q", a.Name, want), func() error {
		blockers := p.Blockers(t, a, flags)
		isOther := func(blocker string) bool { return !strings.Contains(blocker, want) }
		if (len(blockers) == 0) != (want == "") || slices.ContainsFunc(blockers, isOther) {
			return fmt.Errorf("the check reports %q", blockers)
		}
		return nil
	})
}

func (p Procedure) start(t *testing.T, c Case) *Scene {
	proccluster.Must(t, proccluster.EnableLoopback())
	s := &Scene{t: t}
	s.server = p.newAgent(t, "server", object{"server": true, "bootstrap": true})
	s.server.HCL = s.expand(c.config)
	s.agents = append(s.agents, s.server)
	if c.withClient {
		s.client = p.newAgent(t, "client", object{"retry_join": []string{s.server.Addr("serf_lan")}, "acl": object{"tokens": object{"agent": p.Token}}})
		s.agents = append(s.agents, s.client)
	}
	for _, a := range s.agents {
		proccluster.Must(t, a.Start())
		proccluster.Must(t, a.WaitReady())
	}
	return s
}

func (p Procedure) newAgent(t *testing.T, name string, settings object) *proccluster.Agent {
	a := proccluster.NewAgent(t, name, settings, object{
		"primary_datacenter": "dc1", "leave_on_terminate": false, "connect": object{"enabled": true}, "performance": object{"raft_multiplier": 1},
	})
	a.Path, a.Dir, a.Token = p.Binary, a.WorkDir, p.Token
	if p.Configure != nil {
		p.Configure(a)
	}
	return a
}
