package kv

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"lictor/cmd/lictor/bulkkv"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/kv"
	"lictor/kv/history"
)

// plan returns the changes that make the prefix equal to the saved one, including those of live keys.
func (s *savedTree) plan(ctx context.Context, cl *apiclient.Client) (*history.Plan, error) {
	listed, filtered, err := readEntries(ctx, cl, s.prefix, "")
	if err != nil {
		return nil, cli.Failf("Error reading the current keys: %w", err)
	}
	if filtered {
		return nil, cli.Failf("Error! ACLs hide some keys under the prefix: use a token that can read and write all of them")
	}
	current, unnamed, err := s.byName(ctx, cl, listed)
	if err != nil {
		return nil, cli.Failf("Error reading the current keys: %w", err)
	}
	plan := &history.Plan{Index: s.index, Unreachable: unnamed}
	keys := slices.AppendSeq(slices.Collect(maps.Keys(current)), maps.Keys(s.entries))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		now, was := current[key], s.entries[key]
		switch {
		case now != nil && was != nil && now.InitialRevision().SameState(was.InitialRevision()):
		case !utf8.ValidString(key): // JSON would turn the name into that of a different key
			plan.Unreachable = append(plan.Unreachable, key)
		default:
			plan.Changes = append(plan.Changes, changeBetween(now, was))
		}
	}
	return plan, nil
}

// planKey returns the change that makes one key equal to the saved one, or nil if it is. It never deletes the key, because a snapshot
// that lacks it is probably the wrong one.
func (s *savedTree) planKey(ctx context.Context, cl *apiclient.Client, key string, expected cli.Optional[uint64]) (*history.Change, error) {
	was := s.entries[key]
	switch {
	case was == nil && len(s.entries) > 0:
		return nil, cli.Failf("Error! The snapshot has no key %s, only longer ones: add -recurse to roll back a prefix", cli.Printable(key))
	case was == nil:
		return nil, cli.Failf("Error! The snapshot has no key %s", cli.Printable(key))
	case !utf8.ValidString(key): // JSON would turn the name into that of a different key
		return nil, cli.Failf("Error! Cannot roll back %s: its name is not UTF-8", cli.Printable(key))
	}
	now, err := bulkkv.Get(ctx, cl, key)
	if err != nil {
		return nil, cli.Failf("Error reading the current key: %w", err)
	}
	change := changeBetween(now, was)
	switch {
	case expected.Or(change.ModifyIndex) != change.ModifyIndex:
		return nil, keyChangedError(cli.Printable(key))
	case now != nil && now.InitialRevision().SameState(was.InitialRevision()):
		return nil, nil
	}
	return &change, nil
}

// changeBetween returns the change that replaces now with was. One of them may be nil.
func changeBetween(now, was *kv.Entry) history.Change {
	c := history.Change{Key: cmp.Or(now, was).Key, Action: history.ActionDelete, Live: history.LiveReason(now, was.InitialRevision())}
	if now != nil {
		c.ModifyIndex, c.Locked = now.ModifyIndex, now.Session != ""
	}
	if was != nil {
		c.Action, c.Value, c.Flags, c.TTL = history.ActionSet, was.Value, was.Flags, was.TTL
	}
	return c
}

// byName returns the listed entries by their real names. JSON replaces the bytes of a name that are not UTF-8, so each name that
// may have been altered is read on its own. unnamed has the listed keys whose real name is unknown.
func (s *savedTree) byName(ctx context.Context, cl *apiclient.Client, listed []kv.Entry) (entries map[string]*kv.Entry, unnamed []string, err error) {
	entries = map[string]*kv.Entry{}
	candidates := map[string]bool{}
	unmatched := map[string]int{} // by listed name
	for i, e := range listed {
		if strings.ContainsRune(e.Key, utf8.RuneError) {
			candidates[e.Key] = true
			unmatched[e.Key]++
		} else {
			entries[e.Key] = &listed[i]
		}
	}
	for key := range s.entries {
		if !utf8.ValidString(key) {
			candidates[key] = true
		}
	}
	for key := range candidates {
		var found []*kv.Entry
		err := cl.Get(ctx, "/v1/kv/"+key, nil, &found)
		if err != nil && !apiclient.NotFound(err) {
			return nil, nil, err
		}
		if len(found) == 1 {
			unmatched[found[0].Key]--
			found[0].Key = key
			entries[key] = found[0]
		}
	}
	for _, key := range slices.Sorted(maps.Keys(unmatched)) {
		if unmatched[key] > 0 {
			unnamed = append(unnamed, key)
		}
	}
	return entries, unnamed, nil
}
