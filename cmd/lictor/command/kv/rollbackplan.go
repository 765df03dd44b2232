package kv

import (
	"fmt"
	"slices"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/kv/history"
)

// sampleSize is the number of changes that the plan shows, unless -dry-run is set.
const sampleSize = 20

// verb names a change for the operator.
func verb(c history.Change) string {
	switch {
	case c.Action != history.ActionSet:
		return c.Action
	case c.ModifyIndex == 0:
		return history.ActionRestore
	}
	return history.ActionRevert
}

// printPlan prints a sample of the changes, or all of them, and every key that the plan leaves alone.
func printPlan(c *cli.Console, plan *history.Plan, all bool) {
	counts := map[string]int{}
	for i, change := range plan.Changes {
		counts[verb(change)]++
		if all || i < sampleSize {
			c.Printf("%-8s %s\n", verb(change), cli.Printable(change.Key))
		}
		warnIfLive(c, change)
	}
	if hidden := len(plan.Changes) - sampleSize; hidden > 0 && !all {
		c.Printf("... and %d more; -dry-run lists all\n", hidden)
	}
	warnOfUnknownTTL(c, plan.UnknownTTL, all)
	printLeftAlone(c, plan)
	if n := counts[history.ActionDelete]; n > 0 && n == len(plan.Changes) {
		c.Warnf("Warning: this plan only deletes keys; check that the target is not earlier than you meant\n")
	}
	c.Printf("Plan for index %d: %d to restore, %d to revert, %d to delete, %d unreachable.\n", plan.Index,
		counts[history.ActionRestore], counts[history.ActionRevert], counts[history.ActionDelete], len(plan.Unreachable))
}

func warnIfLive(c *cli.Console, change history.Change) {
	key := cli.Printable(change.Key)
	switch {
	case change.Locked && change.Action == history.ActionDelete:
		c.Warnf("Warning: deleting %s takes the lock from the session that holds it\n", key)
	case change.Locked:
		c.Warnf("Warning: reverting %s changes its value under the session that holds it\n", key)
	case change.Live != "":
		c.Warnf("Warning: %s belongs to a live process (%s)\n", key, change.Live)
	}
}

// warnOfUnknownTTL names a sample of the keys that may have been temporary, or all of them.
func warnOfUnknownTTL(c *cli.Console, keys []string, all bool) {
	if len(keys) == 0 {
		return
	}
	more := ""
	if len(keys) > sampleSize && !all {
		keys, more = keys[:sampleSize], fmt.Sprintf(" and %d more", len(keys)-sampleSize)
	}
	names := cli.Printable(strings.Join(keys, ", "))
	c.Warnf("Warning: history did not record whether these keys had a TTL, so they come back without one: %s%s\n", names, more)
}

// printLeftAlone lists the keys that differ from the target, or may, and have no change.
func printLeftAlone(c *cli.Console, plan *history.Plan) {
	var live []string
	for _, s := range plan.Skipped {
		live = append(live, s.Key)
	}
	printKeys(c, "These keys have or had a lock or a TTL, so they belong to a live process. They are left alone unless you add -include-live:", live)
	printKeys(c, "The token may not write these keys. They are left alone:", plan.Denied)
	printKeys(c, "History does not reach back far enough for these keys, their TTL cannot be restored, or their names are not UTF-8. They are left alone:",
		plan.Unreachable)
	if plan.Incomplete {
		c.Warnf("Warning: further keys may differ, because their history is gone or ACLs hide them; -from-snapshot needs no history\n")
	}
}

// printRest prints what the plan after a rollback adds to the first one.
func printRest(c *cli.Console, first, rest *history.Plan, rerun string) {
	printLeftAlone(c, &history.Plan{
		Skipped:     without(rest.Skipped, first.Skipped),
		Denied:      without(rest.Denied, first.Denied),
		Unreachable: without(rest.Unreachable, first.Unreachable),
		Incomplete:  rest.Incomplete && !first.Incomplete,
	})
	var changed []string
	for _, change := range rest.Changes {
		changed = append(changed, change.Key)
	}
	printKeys(c, "These keys changed meanwhile and still differ from the target; "+rerun+":", changed)
}

// without returns the elements of all that are not in listed.
func without[T comparable](all, listed []T) []T {
	seen := make(map[T]bool, len(listed))
	for _, v := range listed {
		seen[v] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return seen[v] })
}

// printKeys prints each key on a line of its own, indented by two spaces. Scripts rely on that.
func printKeys(c *cli.Console, heading string, keys []string) {
	if len(keys) > 0 {
		c.Printf("%s\n", heading)
	}
	for _, key := range keys {
		c.Printf("  %s\n", cli.Printable(key))
	}
}
