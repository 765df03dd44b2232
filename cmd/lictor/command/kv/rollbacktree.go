package kv

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/cmd/lictor/client"
	"lictor/kv/history"
)

const (
	// sampleSize is the number of changes that the plan shows, unless -dry-run is set.
	sampleSize = 20
	// batchBytes limits the keys and values of one request, unless a single value is larger.
	batchBytes = 512 << 10
)

// treeRollback holds the flags of "lictor kv rollback -recurse".
type treeRollback struct {
	recurse, yes, dryRun bool
	to, snapshot         string
}

func (t *treeRollback) declare(fs *flag.FlagSet) {
	fs.BoolVar(&t.recurse, "recurse", false, "Roll back all keys under the prefix, which is taken literally. Use / for all keys.")
	fs.StringVar(&t.to, "to", "", "With -recurse: the `target`, which is a Raft index, an RFC 3339 time, or a duration such as 15m for that long ago.")
	fs.StringVar(&t.snapshot, "from-snapshot", "", "With -recurse: take the keys from this snapshot `file` instead of KV history. Also needs operator:write.")
	fs.BoolVar(&t.yes, "yes", false, "With -recurse: do not ask for confirmation.")
	fs.BoolVar(&t.dryRun, "dry-run", false, "With -recurse: print the whole plan and change nothing.")
}

// run plans the rollback of the prefix in args, asks and applies it.
func (t *treeRollback) run(ctx context.Context, r *restorer, args []string) error {
	if len(args) != 1 || args[0] == "" {
		return cli.Failf("Error! Expected one PREFIX argument; use / for all keys")
	}
	if (t.to == "") == (t.snapshot == "") {
		return cli.Failf("Error! -recurse needs either -to or -from-snapshot")
	}
	if err := t.fixTarget(); err != nil {
		return err
	}
	c, prefix := r.console, strings.TrimPrefix(args[0], "/")
	plan, err := t.plan(ctx, r, prefix)
	if err != nil {
		return err
	}
	printPlan(c, plan, t.dryRun)
	var conflicts []string
	if len(plan.Changes) > 0 && !t.dryRun {
		if !t.yes && !confirmRollback(ctx, c) {
			return cli.Failf("Error! Nothing was changed: answer yes, or use -yes")
		}
		if conflicts, err = r.apply(ctx, plan.Changes); err != nil {
			return cli.Failf("%w; once that is resolved, %s", err, t.rerun())
		}
		printKeys(c, "These keys changed meanwhile or lost their revision, and were left alone; "+t.rerun()+":", conflicts)
		c.Printf("Rolled back %d of %d keys.\n", len(plan.Changes)-len(conflicts), len(plan.Changes))
	}
	if len(conflicts) > 0 || len(plan.Unreachable) > 0 || plan.Incomplete {
		return &cli.ExitError{Code: cli.ExitNoMatch, Err: errors.New("the prefix cannot be rolled back completely")}
	}
	return nil
}

// fixTarget validates -to and replaces a duration with a time, which means the same when the command is run again.
func (t *treeRollback) fixTarget() error {
	_, indexErr := strconv.ParseUint(t.to, 10, 64)
	_, timeErr := time.Parse(time.RFC3339, t.to)
	if t.to == "" || indexErr == nil || timeErr == nil {
		return nil
	}
	ago, err := time.ParseDuration(t.to)
	if err != nil || ago <= 0 {
		return cli.Failf("Error! -to must be an index, a time such as 2026-03-01T12:00:00Z or a positive duration such as 15m or 48h, got %q", t.to)
	}
	t.to = time.Now().Add(-ago).UTC().Format(time.RFC3339Nano)
	return nil
}

// rerun tells the operator how to continue.
func (t *treeRollback) rerun() string {
	if t.to == "" {
		return "run the command again"
	}
	return "run the command again with -to=" + t.to
}

func (t *treeRollback) plan(ctx context.Context, r *restorer, prefix string) (*history.Plan, error) {
	progress := r.console.StartProgress(cli.Phase{Label: "Planning", Unit: cli.Items})
	defer progress.Stop()
	if t.snapshot != "" {
		return planFromSnapshot(ctx, r.client, prefix, t.snapshot)
	}
	q := url.Values{"to": {t.to}}
	all := new(history.Plan)
	for {
		var page history.Plan
		if err := r.client.Get(ctx, "/v1/kv-history/plan/"+prefix, q, &page); err != nil {
			return nil, browseError("planning the rollback", err)
		}
		all.Index, all.Incomplete = page.Index, all.Incomplete || page.Incomplete
		all.Changes, all.Unreachable = append(all.Changes, page.Changes...), append(all.Unreachable, page.Unreachable...)
		progress.Add(len(page.Changes))
		if page.Next == "" {
			return all, nil
		}
		q.Set("after", page.Next)
	}
}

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

func printPlan(c *cli.Console, plan *history.Plan, all bool) {
	counts := map[string]int{}
	for i, change := range plan.Changes {
		counts[verb(change)]++
		if all || i < sampleSize {
			c.Printf("%-8s %s\n", verb(change), cli.Printable(change.Key))
		}
		if change.Locked && change.Action == history.ActionDelete {
			c.Warnf("Warning: deleting %s takes the lock from the session that holds it\n", cli.Printable(change.Key))
		}
	}
	if hidden := len(plan.Changes) - sampleSize; hidden > 0 && !all {
		c.Printf("... and %d more; -dry-run lists all\n", hidden)
	}
	printKeys(c, "History does not reach back far enough for these keys, or their names are not UTF-8. They are left alone:", plan.Unreachable)
	if n := counts[history.ActionDelete]; n > 0 && n == len(plan.Changes) {
		c.Warnf("Warning: this plan only deletes keys; check that the target is not earlier than you meant\n")
	}
	if plan.Incomplete {
		c.Warnf("Warning: further keys may differ, because their history is gone, a snapshot was restored or ACLs hide them; -from-snapshot needs no history\n")
	}
	c.Printf("Plan for index %d: %d to restore, %d to revert, %d to delete, %d unreachable.\n", plan.Index,
		counts[history.ActionRestore], counts[history.ActionRevert], counts[history.ActionDelete], len(plan.Unreachable))
}

func printKeys(c *cli.Console, heading string, keys []string) {
	if len(keys) > 0 {
		c.Printf("%s\n", heading)
	}
	for _, key := range keys {
		c.Printf("  %s\n", cli.Printable(key))
	}
}

// confirmRollback asks on standard input. An interrupt or the end of the input means no.
func confirmRollback(ctx context.Context, c *cli.Console) bool {
	c.Printf("Roll back? Type yes to continue: ")
	defer c.Printf("\n")
	answers := make(chan string, 1)
	go func() { // ends with the process if nobody answers
		line, _ := bufio.NewReader(c.In).ReadString('\n')
		answers <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case answer := <-answers:
		return answer == "yes" || answer == "y"
	case <-ctx.Done():
		return false
	}
}

// A restorer sends the changes of a plan.
type restorer struct {
	console *cli.Console
	client  *client.Client
	note    string
}

// apply sends the changes in batches and returns the keys whose check-and-set failed.
func (r *restorer) apply(ctx context.Context, changes []history.Change) (conflicts []string, err error) {
	progress := r.console.StartProgress(cli.Phase{Label: "Rolling back", Unit: cli.Items, Total: int64(len(changes))})
	defer progress.Stop()
	q := url.Values{}
	if r.note != "" {
		q.Set("note", r.note)
	}
	for done := 0; done < len(changes); {
		batch := nextBatch(changes[done:])
		body, err := json.Marshal(history.Restore{Changes: batch})
		if err != nil {
			return nil, err
		}
		var result history.Restored
		if err := r.client.Call(ctx, client.Request{Method: http.MethodPut, Path: "/v1/kv-history/apply", Query: q, Body: bytes.NewReader(body)}, &result); err != nil {
			return nil, browseError("after "+strconv.Itoa(done)+" keys", err)
		}
		conflicts = append(conflicts, result.Conflicts...)
		done += len(batch)
		progress.Add(len(batch))
	}
	return conflicts, nil
}

// nextBatch returns the first changes that fit in one request.
func nextBatch(changes []history.Change) []history.Change {
	size := 0
	for i, c := range changes {
		if size += len(c.Key) + len(c.Value); i == history.MaxChanges || i > 0 && size > batchBytes {
			return changes[:i]
		}
	}
	return changes
}
