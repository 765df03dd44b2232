package stream

import (
	"errors"
	"slices"
)

// queueNames queues the sorted list of exported services: as a delta if the peer understands one and it is shorter.
func (e *exporter) queueNames(names []string) {
	delta := &namesDelta{Add: without(names, e.names), Remove: without(e.names, names)}
	if e.feeds != nil && e.readsDeltas.Load() && len(delta.Add)+len(delta.Remove) < len(names) {
		e.pending.Names = delta
	} else {
		e.pending.HasServices, e.pending.Services = true, names
	}
	e.names, e.size = names, 1
}

// expandNames turns a delta in u into the whole list, which is then validated like any other.
func (in *importer) expandNames(u *update) error {
	if u.Names == nil {
		return nil
	}
	if u.HasServices || in.services == nil {
		return errors.New("the peer changes its list of exported services without an earlier list")
	}
	names := append(without(in.status.ImportedServices, slices.Sorted(slices.Values(u.Names.Remove))), u.Names.Add...)
	slices.Sort(names)
	u.HasServices, u.Services = true, slices.Compact(names)
	return nil
}

// without returns the names that are not in sorted.
func without(names, sorted []string) (rest []string) {
	for _, name := range names {
		if _, found := slices.BinarySearch(sorted, name); !found {
			rest = append(rest, name)
		}
	}
	return rest
}
