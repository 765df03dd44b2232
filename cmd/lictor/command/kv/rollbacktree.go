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
	"lictor/internal/apiclient"
	"lictor/kv/history"
)

// batchBytes limits the keys and values of one request, unless a single value is larger.
const batchBytes = 512 << 10

var errIncomplete = &cli.ExitError{Code: cli.ExitNoMatch, Err: errors.New("the prefix cannot be rolled back completely")}

// treeRollback holds the flags of "lictor kv rollback" that need -recurse or -from-snapshot.
type treeRollback struct {
	recurse, yes, dryRun, includeLive bool
	to, snapshot                      string
}

func (t *treeRollback) declare(fs *flag.FlagSet) {
	fs.BoolVar(&t.recurse, "recurse", false, "Roll back all keys under the prefix, which is taken literally. Use / for all keys.")
	fs.StringVar(&t.to, "to", "", "With -recurse: the `target`, which is a Raft index, an RFC 3339 time, or a duration such as 15m for that long ago.")
	fs.StringVar(&t.snapshot, "from-snapshot", "", "Take the key or prefix from this snapshot `file` instead of KV history. Also needs operator:write.")
	fs.BoolVar(&t.includeLive, "include-live", false,
		"With -recurse or -from-snapshot: also roll back keys that a session holds or held, and keys with a TTL.")
	fs.BoolVar(&t.yes, "yes", false, "With -recurse: do not ask for confirmation.")
	fs.BoolVar(&t.dryRun, "dry-run", false, "With -recurse or -from-snapshot: print the whole plan and change nothing.")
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
	plan, err := t.newPlanner(r, strings.TrimPrefix(args[0], "/"))
	if err != nil {
		return err
	}
	first, err := plan(ctx)
	if err != nil {
		return err
	}
	c := r.console
	c.Confirms = !t.dryRun
	printPlan(c, first, t.dryRun)
	if len(first.Changes) == 0 || t.dryRun {
		return checkComplete(first)
	}
	if !t.yes && !confirmRollback(ctx, c) {
		return cli.Failf("Error! Nothing was changed: answer yes, or use -yes")
	}
	conflicts, err := r.apply(ctx, first.Changes)
	if err != nil {
		return cli.Failf("%w; once that is resolved, %s", err, t.rerun())
	}
	c.Printf("Rolled back %d of %d keys.\n", len(first.Changes)-len(conflicts), len(first.Changes))
	rest, err := plan(ctx) // keys may have changed since the first plan
	if err != nil {
		return cli.Failf("%w; the result is not verified, so %s", err, t.rerun())
	}
	printRest(c, first, rest, t.rerun())
	if len(rest.Changes) > 0 {
		return errIncomplete
	}
	return checkComplete(rest)
}

// checkComplete fails if a plan's changes do not make the prefix equal to the target, apart from the skipped keys.
func checkComplete(plan *history.Plan) error {
	if len(plan.Denied) > 0 || len(plan.Unreachable) > 0 || plan.Incomplete {
		return errIncomplete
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

// A planner compares the prefix with the target.
type planner func(context.Context) (*history.Plan, error)

// newPlanner reads the snapshot, if the target is one.
func (t *treeRollback) newPlanner(r *restorer, prefix string) (planner, error) {
	plan := func(ctx context.Context) (*history.Plan, error) { return t.planFromHistory(ctx, r, prefix) }
	if t.snapshot != "" {
		saved, err := readSavedTree(t.snapshot, prefix)
		if err != nil {
			return nil, cli.Failf("Error reading snapshot %s: %w", t.snapshot, err)
		}
		r.console.Printf("%s\n", saved.describe())
		plan = func(ctx context.Context) (*history.Plan, error) { return saved.plan(ctx, r.client) }
	}
	return func(ctx context.Context) (*history.Plan, error) {
		p, err := plan(ctx)
		if err == nil && !t.includeLive {
			skipLive(p)
		}
		return p, err
	}, nil
}

// planFromHistory joins the pages of the servers' plan.
func (t *treeRollback) planFromHistory(ctx context.Context, r *restorer, prefix string) (*history.Plan, error) {
	progress := r.console.StartProgress(cli.Phase{Label: "Planning", Unit: cli.Items})
	defer progress.Stop()
	q := url.Values{"to": {t.to}, "live": {history.LiveSkip}}
	if t.includeLive {
		q.Set("live", history.LiveInclude)
	}
	all := new(history.Plan)
	for {
		var page history.Plan
		if err := r.client.Get(ctx, prefixPath("/v1/kv-history/plan", prefix), q, &page); err != nil {
			return nil, browseError("planning the rollback", err)
		}
		all.Index, all.Incomplete = page.Index, all.Incomplete || page.Incomplete
		all.Changes, all.Unreachable = append(all.Changes, page.Changes...), append(all.Unreachable, page.Unreachable...)
		all.Skipped, all.Denied = append(all.Skipped, page.Skipped...), append(all.Denied, page.Denied...)
		all.UnknownTTL = append(all.UnknownTTL, page.UnknownTTL...)
		progress.Add(len(page.Changes))
		if page.Next == "" {
			return all, nil
		}
		q.Set("after", page.Next)
	}
}

// skipLive moves the changes of live keys to Skipped. A plan from a snapshot still has them.
func skipLive(plan *history.Plan) {
	var kept []history.Change
	for _, c := range plan.Changes {
		if c.Locked {
			c.Live = history.ReasonLocked
		}
		if c.Live == "" {
			kept = append(kept, c)
		} else {
			plan.Skipped = append(plan.Skipped, history.Skipped{Key: c.Key, Reason: c.Live})
		}
	}
	plan.Changes = kept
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
	client  *apiclient.Client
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
		if err := r.client.Call(ctx, apiclient.Request{Method: http.MethodPut, Path: "/v1/kv-history/apply", Query: q, Body: bytes.NewReader(body)}, &result); err != nil {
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
		size += len(c.Key) + len(c.Value)
		if i == history.MaxChanges || (i > 0 && size > batchBytes) {
			return changes[:i]
		}
	}
	return changes
}
