package config

import (
	"fmt"
	"time"

	"lictor/catalog"
)

// Checks are the services and checks of files, and how the agent runs checks.
type Checks struct {
	Services       []*catalog.ServiceDefinition `config:"services"`                                                    // services of this agent; a single one may be called service
	Checks         []*catalog.CheckDefinition   `config:"checks"`                                                      // checks of this node or of services; a single one may be called check
	Scripts        bool                         `config:"enable_script_checks" debug:"EnableRemoteScriptChecks"`       // run script checks, those registered over HTTP, too
	LocalScripts   bool                         `config:"enable_local_script_checks" debug:"EnableLocalScriptChecks"`  // run script checks of files
	OutputMaxSize  int                          `config:"check_output_max_size" debug:"CheckOutputMaxSize"`            // bytes of a check's output that are kept
	UpdateInterval time.Duration                `config:"check_update_interval" debug:"CheckUpdateInterval"`           // how long a change of output alone may wait until it is in the catalog
	DiscardOutput  bool                         `config:"discard_check_output" debug:"DiscardCheckOutput"`             // keep no output of checks
	AgentTLS       bool                         `config:"enable_agent_tls_for_checks" debug:"EnableAgentTLSForChecks"` // use the agent's certificate in checks over TLS
}

// ReadServices reads and validates the services in configuration files and directories. Other keys are parsed but not
// validated. Errors are those of Load.
func ReadServices(paths []string) (services []*catalog.ServiceDefinition, warnings []string, err error) {
	return readServices(paths, func(r *report, c *Checks) {
		checkDefinitions(r, c.Services, nil)
		if len(r.problems) == 0 {
			c.validate(r)
		}
	})
}

// ReadServiceIDs is ReadServices for deregistration: a service needs only an ID or a name.
func ReadServiceIDs(paths []string) (services []*catalog.ServiceDefinition, warnings []string, err error) {
	return readServices(paths, func(r *report, c *Checks) {
		for i, s := range c.Services {
			if s.ID = s.Identity(); s.ID == "" {
				r.refuse(fmt.Sprintf("services[%d]", i), "a service needs an id or a name")
			}
		}
		c.Services = lastByID(r, "services", c.Services)
	})
}

func readServices(paths []string, check func(*report, *Checks)) ([]*catalog.ServiceDefinition, []string, error) {
	l, d := &Loaded{Config: Default()}, newDecoder()
	l.read(d, Options{Paths: paths})
	if len(d.problems) > 0 {
		return nil, nil, d.problems
	}
	r, c := &report{origins: d.origins, warnings: l.Warnings}, &Checks{Services: l.Config.Checks.Services}
	check(r, c)
	if len(r.problems) > 0 {
		return nil, nil, Invalid{r.problems}
	}
	return c.Services, r.warnings, nil
}

func defaultChecks() Checks {
	return Checks{OutputMaxSize: 4096, UpdateInterval: 5 * time.Minute}
}

func (c *Checks) check(r *report) {
	if c.OutputMaxSize < 1 {
		r.refuse("check_output_max_size", "is %d, but must be 1 or more", c.OutputMaxSize)
	}
	found := len(r.problems)
	scripts := checkDefinitions(r, c.Services, c.Checks)
	if len(r.problems) == found {
		c.validate(r)
	}
	c.Services, c.Checks = lastByID(r, "services", c.Services), lastByID(r, "checks", c.Checks)
	if scripts && !c.Scripts && !c.LocalScripts {
		r.warn("there are script checks, but neither enable_local_script_checks nor enable_script_checks is true: an agent with them does not start")
	}
}

// validate refuses what else would keep the agent from starting, in the words in which it says so.
func (c *Checks) validate(r *report) {
	for i, s := range c.Services {
		if err := s.Validate(); err != nil {
			r.refuse(fmt.Sprintf("services[%d]", i), "%v", err)
		}
	}
	for i, d := range c.Checks {
		if err := d.Validate(); err != nil {
			r.refuse(fmt.Sprintf("checks[%d]", i), "%v", err)
		}
	}
}
