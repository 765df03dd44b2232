package kv

import (
	"context"

	"lictor/cmd/lictor/cli"
	"lictor/kv/history"
)

// restoreKey implements -from-snapshot without -recurse. Like a rollback of one key from history, it asks no question.
// If expected is set, the key must have that ModifyIndex.
func (t *treeRollback) restoreKey(ctx context.Context, r *restorer, args []string, expected cli.Optional[uint64]) error {
	key, err := keyArgument(args, 1)
	if err != nil {
		return err
	}
	saved, err := readSavedTree(t.snapshot, key)
	if err != nil {
		return cli.Failf("Error reading snapshot %s: %w", t.snapshot, err)
	}
	c, shown := r.console, cli.Printable(key)
	c.Confirms = !t.dryRun
	c.Printf("%s\n", saved.describe())
	change, err := saved.planKey(ctx, r.client, key, expected)
	switch {
	case err != nil:
		return err
	case change == nil:
		c.Printf("%s already equals the snapshot.\n", shown)
		return nil
	case change.Live != "" && !t.includeLive:
		return cli.Failf("Error! %s belongs to a live process (%s): add -include-live to roll it back", shown, change.Live)
	}
	warnIfLive(c, *change)
	if t.dryRun {
		c.Printf("%-8s %s\n", verb(*change), shown)
		return nil
	}
	conflicts, err := r.apply(ctx, []history.Change{*change})
	if err != nil {
		return err
	}
	if len(conflicts) > 0 {
		return keyChangedError(shown)
	}
	c.Printf("Success! Rolled back %s to the snapshot\n", shown)
	return nil
}

func keyChangedError(key string) error {
	return cli.Failf("Error! Did not roll back %s: CAS failed because the key has changed", key)
}
