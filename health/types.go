package health

import (
	"errors"

	"lictor/catalog"
)

var errNoType = errors.New("missing check type")

// A checkType describes how to run one type of check.
type checkType struct {
	name  string                                   // as returned by catalog.CheckDefinition.Type
	start func(s *Scheduler, e *entry) (err error) // must not block
	// build replaces start for checks that run at intervals. It has no side effects.
	build builder
	// network means that a run only connects to the target.
	network bool
}

// A builder creates the prober of a check.
type builder func(environment, *catalog.CheckDefinition) (prober, error)

// checkTypes lists the supported check types.
func checkTypes() []checkType {
	return []checkType{
		{name: catalog.TypeTTL, start: startTTL},
		{name: catalog.TypeAlias, start: startAlias},
		{name: catalog.TypeHTTP, build: withRSAFallback(newHTTP), network: true},
		{name: catalog.TypeTCP, build: withRSAFallback(newTCP), network: true},
		{name: catalog.TypeUDP, build: newUDP, network: true},
		{name: catalog.TypeGRPC, build: withRSAFallback(newGRPC), network: true},
		{name: catalog.TypeH2PING, build: withRSAFallback(newH2Ping), network: true},
		{name: catalog.TypeScript, build: newScript},
		{name: catalog.TypeDocker, build: newDocker},
		{name: catalog.TypeOSService, build: newOSService},
	}
}

// typeOf returns the check type of a definition.
func typeOf(d *catalog.CheckDefinition) (checkType, bool) {
	name := d.Type()
	for _, typ := range checkTypes() {
		if typ.name == name {
			return typ, true
		}
	}
	return checkType{}, false
}

// periodic returns the start function for a check that runs build's prober at intervals.
func periodic(build builder) func(*Scheduler, *entry) error {
	return func(s *Scheduler, e *entry) error {
		p, err := build(s.environment, e.Definition)
		if err != nil {
			return err
		}
		e.prober = p
		if e.TCPFallback != nil {
			e.prober = &tcpFallback{p, e.TCPFallback, tcpProber{timeout: timeout(e.Definition, DefaultTimeout), dialer: s.environment.dial()}}
		}
		s.scheduleFirst(e)
		return nil
	}
}
