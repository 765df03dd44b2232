package upgrade

import (
	"cmp"
	"fmt"

	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/release"
)

// A predicate describes the settings and objects that make a note apply. An error means that there may be others.
// The note does not apply only if there are neither triggers nor an error.
type predicate func(*cluster) (triggers []string, err error)

// anyOf applies if one of the predicates does.
func anyOf(all ...predicate) predicate {
	return func(k *cluster) (triggers []string, err error) {
		for _, p := range all {
			more, failure := p(k)
			triggers, err = append(triggers, more...), cmp.Or(err, failure)
		}
		return triggers, err
	}
}

// allOf applies if all the predicates do. It stops at the first that does not apply.
func allOf(all ...predicate) predicate {
	return func(k *cluster) (triggers []string, err error) {
		undecided := false
		for _, p := range all {
			more, failure := p(k)
			if len(more) == 0 && failure == nil {
				return nil, nil
			}
			triggers, err, undecided = append(triggers, more...), cmp.Or(err, failure), undecided || len(more) == 0
		}
		if undecided {
			return nil, err
		}
		return triggers, err
	}
}

// found returns one trigger that lists the names, or none if there are no names.
func found(subject string, names []string) []string {
	if len(names) == 0 {
		return nil
	}
	return []string{subject + ": " + cli.QuoteNames(names)}
}

// foundIf returns one trigger if the condition holds.
func foundIf(condition bool, format string, args ...any) []string {
	if !condition {
		return nil
	}
	return []string{fmt.Sprintf(format, args...)}
}

// inFiles is a predicate on a key that /v1/agent/self does not show. An agent older than since cannot have the key.
func inFiles(k *cluster, key, since string, isSet func(*config.Config) bool) ([]string, error) {
	switch {
	case k.files != nil:
		return foundIf(isSet(k.files), "%s in the configuration", key), nil
	case !release.AtLeast(k.release, since):
		return nil, nil
	}
	return nil, fmt.Errorf("the agent does not show %s: pass its files with -config-dir", key)
}
