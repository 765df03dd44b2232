package exec

import (
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/kv"
)

// exitJob is the exit code if the command failed on any node.
const exitJob = 2

// jobResults tracks the results that nodes have reported.
type jobResults struct {
	seen    map[string]bool // keys
	acked   []string        // nodes, in order of acknowledgment
	done    map[string]bool // nodes
	failed  bool
	partial map[string]string
}

// collect prints results until every acknowledging node has finished and none has arrived for the -wait duration.
func (x *execution) collect(ctx context.Context) error {
	job := &jobResults{seen: map[string]bool{}, done: map[string]bool{}, partial: map[string]string{}}
	var index uint64
	start := time.Now()
	for quiet := start; ; {
		entries, next, err := x.pollResults(ctx, index, time.Until(quiet.Add(x.options.wait)))
		if err != nil {
			return x.stepError(ctx, "Failed to list results", err)
		}
		index = next
		if x.read(job, entries) {
			quiet = time.Now()
			continue
		}
		if time.Since(quiet) < x.options.wait {
			continue
		}
		if x.finished(ctx, job) {
			break
		}
		if ctx.Err() != nil {
			return x.stepError(ctx, "", ctx.Err())
		}
		quiet = time.Now()
	}
	x.console.Printf("%d / %d node(s) completed / acknowledged\n", len(job.done), len(job.acked))
	if len(job.acked) == 0 {
		x.console.Printf("No agent acknowledged the job. Remote execution requires disable_remote_exec = false in the agent configuration.\n")
	}
	x.verbosef("Completed in %0.2f seconds", time.Since(start).Seconds())
	if job.failed || len(job.done) < len(job.acked) {
		return &cli.ExitError{Code: exitJob}
	}
	return nil
}

// pollResults reads the job's keys with a blocking query.
func (x *execution) pollResults(ctx context.Context, index uint64, wait time.Duration) ([]kv.Entry, uint64, error) {
	q := url.Values{"recurse": {""}, "wait": {max(wait, 10*time.Millisecond).String()}}
	a, err := apiclient.Read(ctx, x.client, apiclient.Request{Path: "/v1/kv/" + x.base(), Query: q}, index)
	if err != nil {
		return nil, 0, err
	}
	var entries []kv.Entry
	if !a.Missing {
		if err := json.Unmarshal(a.Body, &entries); err != nil {
			return nil, 0, err
		}
	}
	return entries, a.NextIndex(index), nil
}

// read prints new results and reports whether there were any. A node's output precedes its exit code.
func (x *execution) read(job *jobResults, entries []kv.Entry) (updated bool) {
	slices.SortStableFunc(entries, func(a, b kv.Entry) int { return strings.Compare(order(a.Key), order(b.Key)) })
	for _, e := range entries {
		rest, inJob := strings.CutPrefix(e.Key, x.base())
		if !inJob || rest == "job" || job.seen[e.Key] {
			continue
		}
		job.seen[e.Key], updated = true, true
		node, suffix, _ := strings.Cut(rest, "/")
		switch {
		case suffix == "ack":
			job.acked = append(job.acked, node)
			x.verbosef("==> %s: acknowledged", node)
		case strings.HasPrefix(suffix, "out/"):
			x.output(job, node, string(e.Value))
		case suffix == "exit":
			x.exit(job, node, string(e.Value))
		}
	}
	return updated
}

// order sorts keys such that exit codes come last.
func order(key string) string {
	if strings.HasSuffix(key, "/exit") {
		return "1" + key
	}
	return "0" + key
}

// output prints complete lines, prefixed with the node name, and buffers a partial line.
func (x *execution) output(job *jobResults, node, text string) {
	text = job.partial[node] + text
	for {
		line, rest, complete := strings.Cut(text, "\n")
		if !complete {
			break
		}
		x.console.Printf("    %s: %s\n", cli.Printable(node), line)
		text = rest
	}
	job.partial[node] = text
}

func (x *execution) exit(job *jobResults, node, text string) {
	if rest := job.partial[node]; rest != "" {
		x.console.Printf("    %s: %s\n", cli.Printable(node), rest)
	}
	delete(job.partial, node)
	code, err := strconv.Atoi(text)
	if err != nil {
		x.console.Warnf("Node %s reported a non-numeric exit code: %q\n", node, text)
	}
	job.failed = job.failed || err != nil || code != 0
	job.done[node] = true
	x.console.PrintTextf("==> %s: finished with exit code %s\n", node, text)
}

// finished reports whether every acknowledging node has finished or failed.
func (x *execution) finished(ctx context.Context, job *jobResults) bool {
	for _, node := range job.acked {
		if !job.done[node] && x.alive(ctx, node) {
			return false
		}
	}
	for _, node := range job.acked {
		if !job.done[node] && ctx.Err() == nil {
			x.console.Warnf("Node %s acknowledged the job but is no longer alive\n", node)
		}
	}
	return ctx.Err() == nil
}

// alive reports whether gossip considers a node alive. It returns true if the query fails.
func (x *execution) alive(ctx context.Context, node string) bool {
	checks, err := x.client.NodeChecks(ctx, node)
	if err != nil {
		return true
	}
	for _, c := range checks {
		if c.CheckID == "serfHealth" {
			return c.Status != "critical"
		}
	}
	return false
}
