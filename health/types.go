package health

import (
	"errors"

	"lictor/catalog"
)

var errNoType = errors.New("missing check type")

// A kind is one type of check. Catalog's CheckDefinition.Type says which definition is of which.
type kind struct {
	name  string                                   // as Check.Type tells it
	start func(s *Scheduler, e *entry) (err error) // begins to run a check; must not block
	// build replaces start for checks that run at intervals. It has no side effects.
	build func(environment, *catalog.CheckDefinition) (prober, error)
}

// kinds lists the types of checks.
func kinds() []kind {
	return []kind{
		{name: catalog.TypeTTL, start: startTTL},
		{name: catalog.TypeAlias, start: startAlias},
		{name: catalog.TypeHTTP, build: newHTTP},
		{name: catalog.TypeTCP, build: newTCP},
		{name: catalog.TypeUDP, build: newUDP},
		{name: catalog.TypeGRPC, build: newGRPC},
		{name: catalog.TypeH2PING, build: newH2Ping},
		{name: catalog.TypeScript, build: newScript},
		{name: catalog.TypeDocker, build: newDocker},
		{name: catalog.TypeOSService, build: newOSService},
	}
}

// kindOf finds the type of a definition.
func kindOf(d *catalog.CheckDefinition) (kind, bool) {
	name := d.Type()
	for _, k := range kinds() {
		if k.name == name {
			return k, true
		}
	}
	return kind{}, false
}

// every makes a kind of check that is probed at intervals.
func every(build func(environment, *catalog.CheckDefinition) (prober, error)) func(*Scheduler, *entry) error {
	return func(s *Scheduler, e *entry) error {
		p, err := build(s.environment, e.Definition)
		if err != nil {
			return err
		}
		e.prober = p
		s.arm(e)
		return nil
	}
}
