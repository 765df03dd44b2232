package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

// kindOrder lists each kind before those that usually depend on it. Kinds that are not listed have no dependencies.
var kindOrder = []string{
	configentry.Mesh, configentry.ProxyDefaults, configentry.ServiceDefaults, configentry.JWTProvider,
	configentry.ServiceResolver, configentry.ServiceSplitter, configentry.ServiceRouter, configentry.ServiceIntentions,
	configentry.IngressGateway, configentry.TerminatingGateway, configentry.APIGateway, configentry.HTTPRoute, configentry.TCPRoute,
	configentry.ExportedServices,
}

// refusedEntries is the error of a rehearsal. It has a line for each change that no order made acceptable.
type refusedEntries struct{ lines []string }

func (r *refusedEntries) Error() string { return strings.Join(r.lines, "\n") }

// orderEntries finds an order in which the servers accept the changes. No fixed order works: a new subset must precede the splitter
// that uses it, and a removed one must follow it. With a *refusedEntries error, the refused changes come last.
func orderEntries(ctx context.Context, stored *storedEntries, changes []*change) ([]*change, error) {
	if len(changes) == 0 {
		return nil, nil
	}
	ordered, err := rehearse(ctx, stored, changes, false)
	if _, refused := errors.AsType[*refusedEntries](err); !refused {
		return ordered, err
	}
	// A new entry can tie two services to the protocol that an obsolete entry still holds.
	if other, err := rehearse(ctx, stored, changes, true); err == nil {
		return other, nil
	}
	return ordered, err
}

// A rehearsal applies changes to a copy of the cluster's entries, with the servers' own code.
type rehearsal struct {
	service           *configentry.Service
	writes, deletions []*change // not accepted yet
	accepted          []*change
	refusals          map[*change]error // the last one of each change
}

// rehearse returns the changes in the order in which they were accepted. It tries writes before deletions, unless deletionsFirst is set.
func rehearse(ctx context.Context, stored *storedEntries, changes []*change, deletionsFirst bool) ([]*change, error) {
	r, err := newRehearsal(ctx, stored, changes)
	if err != nil {
		return nil, err
	}
	first, second := &r.writes, &r.deletions
	if deletionsFirst {
		first, second = second, first
	}
	for progressed := true; progressed; {
		progressed = r.tryEach(ctx, first) || r.tryEach(ctx, second)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	refused := slices.Concat(r.writes, r.deletions)
	if len(refused) == 0 {
		return r.accepted, nil
	}
	return append(r.accepted, refused...), r.describe(refused)
}

func newRehearsal(ctx context.Context, stored *storedEntries, changes []*change) (*rehearsal, error) {
	log, err := state.NewLocal(0, slices.Concat(configentry.Tables(), catalog.Tables())...)
	if err != nil {
		return nil, err
	}
	entries := slices.Collect(maps.Values(stored.byID))
	if _, err := log.Apply(ctx, &configentry.Copy{Set: entries, Version: configentry.CommandVersion}); err != nil {
		return nil, err
	}
	r := &rehearsal{service: &configentry.Service{Log: log}, refusals: map[*change]error{}}
	for _, c := range changes {
		if c.Action == actionDelete {
			r.deletions = append(r.deletions, c)
		} else {
			r.writes = append(r.writes, c)
		}
	}
	rank := func(c *change) int { return slices.Index(kindOrder, c.entry.Kind) }
	slices.SortStableFunc(r.writes, func(a, b *change) int { return cmp.Compare(rank(a), rank(b)) })
	slices.SortStableFunc(r.deletions, func(a, b *change) int { return cmp.Compare(rank(b), rank(a)) })
	return r, nil
}

// tryEach tries each pending change once, and reports whether it accepted any.
func (r *rehearsal) tryEach(ctx context.Context, pending *[]*change) bool {
	isIntention := func(c *change) bool { return c.entry.Kind == configentry.ServiceIntentions }
	intentionWaits := slices.ContainsFunc(r.writes, isIntention)
	var refused []*change
	for _, c := range *pending {
		if c.Action == actionDelete && isIntention(c) && intentionWaits { // the waiting one may replace a deny
			refused = append(refused, c)
			continue
		}
		if err := r.try(ctx, c); err != nil {
			r.refusals[c] = err
			refused = append(refused, c)
			continue
		}
		r.accepted = append(r.accepted, c)
	}
	acceptedAny := len(refused) < len(*pending)
	*pending = refused
	return acceptedAny
}

func (r *rehearsal) try(ctx context.Context, c *change) error {
	if c.Action == actionDelete {
		_, err := r.service.Delete(ctx, acl.AllowAll(), &configentry.Delete{Kind: c.entry.Kind, Name: c.entry.Name})
		return err
	}
	_, err := r.service.Put(ctx, acl.AllowAll(), &configentry.Put{Entry: *c.entry})
	return err
}

// describe omits the deletions that only waited for a refused intention.
func (r *rehearsal) describe(refused []*change) *refusedEntries {
	described := new(refusedEntries)
	for _, c := range refused {
		if err := r.refusals[c]; err != nil {
			described.lines = append(described.lines, fmt.Sprintf("%s: cannot %s it: %s", cmp.Or(c.path, c.label()), c.Action, oneLine(err)))
		}
	}
	return described
}
