package config

import (
	"fmt"
	"time"

	"lictor/catalog"
)

// Checks holds service and check definitions and the settings for running checks.
type Checks struct {
	Services       []*catalog.ServiceDefinition `config:"services"`                                                    // service definitions; use service for a single one
	Checks         []*catalog.CheckDefinition   `config:"checks"`                                                      // check definitions; use check for a single one
	Scripts        bool                         `config:"enable_script_checks" debug:"EnableRemoteScriptChecks"`       // allow script checks, including those registered over HTTP
	LocalScripts   bool                         `config:"enable_local_script_checks" debug:"EnableLocalScriptChecks"`  // allow script checks defined in configuration files
	OutputMaxSize  int                          `config:"check_output_max_size" debug:"CheckOutputMaxSize"`            // maximum size of check output, in bytes
	UpdateInterval time.Duration                `config:"check_update_interval" debug:"CheckUpdateInterval"`           // maximum delay before an output-only change is synced to the catalog
	DiscardOutput  bool                         `config:"discard_check_output" debug:"DiscardCheckOutput"`             // discard check output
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
				r.reject(fmt.Sprintf("services[%d]", i), "a service needs an id or a name")
			}
		}
		c.Services = lastByID(r, "services", c.Services)
	})
}

func readServices(paths []string, check func(*report, *Checks)) ([]*catalog.ServiceDefinition, []string, error) {
	for _, path := range paths { // the agent skips such a file, but a command must not succeed without doing its job
		if info, err := stat(path); err == nil && !info.IsDir() && formatOf(path) == "" {
			return nil, nil, fmt.Errorf("cannot read services from %s: the name must end in .hcl or .json", path)
		}
	}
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
		r.reject("check_output_max_size", "is %d, but must be 1 or more", c.OutputMaxSize)
	}
	found := len(r.problems)
	scripts := checkDefinitions(r, c.Services, c.Checks)
	if len(r.problems) == found {
		c.validate(r)
	}
	warnMovedChecks(r, c.Services, c.Checks)
	c.Services, c.Checks = lastByID(r, "services", c.Services), lastByID(r, "checks", c.Checks)
	if scripts && !c.Scripts && !c.LocalScripts {
		r.warn("script checks are defined but disabled, so the agent will not start: set enable_local_script_checks or enable_script_checks")
	}
}

// validate rejects definitions that would fail at agent startup, with the same error messages.
func (c *Checks) validate(r *report) {
	for i, s := range c.Services {
		if err := s.Validate(); err != nil {
			r.reject(fmt.Sprintf("services[%d]", i), "%v", err)
		}
	}
	for i, d := range c.Checks {
		if err := d.Validate(); err != nil {
			r.reject(fmt.Sprintf("checks[%d]", i), "%v", err)
		}
	}
}
