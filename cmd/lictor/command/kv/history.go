package kv

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/kv/history"
	"lictor/kv/revision"
)

const historyUnsupported = "Error! The agent does not support KV history: use -http-addr to reach a Lictor agent"

// historyError wraps the error of a request to which only an agent without KV history responds 404.
func historyError(action string, err error) error {
	if apiclient.NotFound(err) {
		return cli.Failf(historyUnsupported)
	}
	return cli.Failf("Error %s: %w", action, err)
}

// keyArgument returns the first of at most limit arguments.
func keyArgument(args []string, limit int) (string, error) {
	switch {
	case len(args) > limit:
		return "", cli.Failf("Too many arguments (expected at most %d, got %d)", limit, len(args))
	case len(args) == 0 || args[0] == "":
		return "", cli.Failf(missingKey)
	}
	return strings.TrimPrefix(args[0], "/"), nil
}

// readHistory returns the history of a key. As in other commands, a//b means a/b unless the literal name is in use.
func readHistory(ctx context.Context, cl *apiclient.Client, key string) (*history.Key, error) {
	var body json.RawMessage
	if err := cl.Get(ctx, "/v1/kv/"+key, url.Values{"history": {""}}, &body); err != nil {
		return nil, historyError("reading KV history", err)
	}
	h := new(history.Key)
	if json.Unmarshal(body, h) != nil { // a Consul agent ignores ?history and returns a list of entries
		return nil, cli.Failf(historyUnsupported)
	}
	if len(h.Revisions) > 0 {
		return h, nil
	}
	resolved, err := cli.ResolveKey(ctx, cl, key, false)
	if err != nil || resolved == key {
		return h, err
	}
	return readHistory(ctx, cl, resolved)
}

// readRevisions returns the history of the key in the first of at most limit arguments. It has at least one revision.
func readRevisions(ctx context.Context, cl *apiclient.Client, args []string, limit int) (*history.Key, error) {
	key, err := keyArgument(args, limit)
	if err != nil {
		return nil, err
	}
	h, err := readHistory(ctx, cl, key)
	switch {
	case err != nil:
		return nil, err
	case !h.Enabled:
		return nil, cli.Failf("Error! KV history is not enabled for %s: run lictor kv history-config enable PREFIX", key)
	case len(h.Revisions) == 0:
		return nil, cli.Failf("Error! No revisions exist for: %s", key)
	}
	return h, nil
}

// chooseRevision returns the revision that args[0] names. Without arguments it returns the last value before the newest revision.
func chooseRevision(h *history.Key, args []string) (*revision.Revision, error) {
	if len(args) == 0 {
		for _, r := range h.Revisions[1:] {
			if !r.Deleted() {
				return r, nil
			}
		}
		return nil, cli.Failf("Error! No earlier revision exists for: %s", h.Key)
	}
	index, err := strconv.ParseUint(args[0], 10, 64)
	if r := h.Find(index); err == nil && r != nil {
		return r, nil
	}
	return nil, cli.Failf("Error! Key %s has no revision %q: lictor kv history lists its revisions", h.Key, args[0])
}

// NewHistory implements "lictor kv history".
func NewHistory(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	deleted := fs.Bool("deleted", false, "List the deleted keys under a prefix that can be restored.")
	return func(ctx context.Context, args []string) error {
		cl, err := report.Open(nil)
		if err != nil {
			return err
		}
		if *deleted {
			return listDeleted(ctx, cl, report, args)
		}
		h, err := readRevisions(ctx, cl, args, 2)
		if err != nil {
			return err
		}
		if len(args) == 1 {
			return printRevisions(report, h.Revisions)
		}
		r, err := chooseRevision(h, args[1:])
		if err != nil {
			return err
		}
		if r.Deleted() {
			return cli.Failf("Error! Revision %d is a deletion and has no value", r.Index)
		}
		return report.Print(r, func() { c.Printf("%s\n", r.Value) })
	}
}

func listDeleted(ctx context.Context, cl *apiclient.Client, report *cli.Report, args []string) error {
	if len(args) > 1 {
		return cli.Failf("Too many arguments (expected 1, got %d)", len(args))
	}
	var deletions []*revision.Revision
	if err := cl.Get(ctx, prefixPath("/v1/kv-history/deleted", strings.Join(args, "")), nil, &deletions); err != nil {
		return historyError("listing deleted keys", err)
	}
	defer report.Console.ExplainList(cl, len(deletions) == 0)
	return printRevisions(report, deletions)
}

func printRevisions(report *cli.Report, revisions []*revision.Revision) error {
	rows := [][]string{{"Key", "Revision", "Operation", "Time", "Bytes", "Flags", "Accessor", "Author", "Note"}}
	for _, r := range revisions {
		rows = append(rows, []string{cli.Printable(r.Key), fmt.Sprint(r.Index), r.Op, shortTime(r.Time), fmt.Sprint(len(r.Value)), fmt.Sprint(r.Flags),
			cmp.Or(r.AccessorID, "-"), author(r.Author, ""), cli.Printable(r.Note)})
	}
	return report.Print(revisions, func() { report.Console.Columns(rows) })
}

// NewDiff implements "lictor kv diff".
func NewDiff(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	var trees treeDiff
	trees.declare(fs)
	return func(ctx context.Context, args []string) error {
		cl, err := report.Open(nil)
		switch {
		case err != nil:
			return err
		case trees.recurse:
			return trees.run(ctx, cl, report, args)
		case trees != treeDiff{}:
			return cli.Failf("Error! -from-datacenter, -to-datacenter, -keys and -exit-code need -recurse")
		}
		h, err := readRevisions(ctx, cl, args, 3)
		if err != nil {
			return err
		}
		to := h.Revisions[0]
		from, err := chooseRevision(h, args[1:])
		if err == nil && len(args) == 3 {
			to, err = chooseRevision(h, args[2:])
		}
		if err != nil {
			return err
		}
		return report.Print(struct{ From, To *revision.Revision }{from, to}, func() { printDiff(c, versionOf(from), versionOf(to)) })
	}
}

// A version is one side of a diff.
type version struct {
	Label string
	Flags uint64
	Value []byte
}

func versionOf(r *revision.Revision) version {
	return version{fmt.Sprintf("%s@%d (%s)", cli.Printable(r.Key), r.Index, r.Op), r.Flags, r.Value}
}

func printDiff(c *cli.Console, from, to version) {
	if from.Flags != to.Flags {
		c.Printf("Flags: %d -> %d\n", from.Flags, to.Flags)
	}
	c.Printf("%s", cli.Diff(from.Label, to.Label, from.Value, to.Value))
}

// NewRollback implements "lictor kv rollback".
func NewRollback(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	var expected cli.Optional[uint64]
	fs.Var(cli.Uint64Value(&expected), "modify-index", "Fail unless the key's ModifyIndex is this `index`; 0 for a deleted key. Defaults to the index that the command reads first.")
	note := fs.String("note", "", noteUsage)
	var tree treeRollback
	tree.declare(fs)
	return func(ctx context.Context, args []string) error {
		cl, err := cn.Client()
		switch {
		case err != nil:
			return err
		case tree.recurse && expected != cli.Optional[uint64]{}:
			return cli.Failf("Error! -modify-index does not apply to -recurse, which uses check-and-set for every key")
		case tree.recurse:
			if err := refuseParent(args); err != nil {
				return err
			}
			return tree.run(ctx, &restorer{console: c, client: cl, note: *note}, args)
		case tree.to != "":
			return cli.Failf("Error! -to needs -recurse")
		case tree.snapshot != "":
			return tree.restoreKey(ctx, &restorer{console: c, client: cl, note: *note}, args, expected)
		case tree != treeRollback{}:
			return cli.Failf("Error! -include-live, -yes and -dry-run need -recurse or -from-snapshot")
		}
		h, err := readRevisions(ctx, cl, args, 2)
		if err != nil {
			return err
		}
		r, err := chooseRevision(h, args[1:])
		if err != nil {
			return err
		}
		q := url.Values{"revision": {fmt.Sprint(r.Index)}, "cas": {fmt.Sprint(expected.Or(h.ModifyIndex))}}
		if *note != "" {
			q.Set("note", *note)
		}
		var done bool
		if err := cl.Call(ctx, apiclient.Request{Method: http.MethodPut, Path: "/v1/kv-history/rollback/" + h.Key, Query: q}, &done); err != nil {
			return cli.Failf("Error rolling back %s: %w", h.Key, err)
		}
		if !done {
			return keyChangedError(h.Key)
		}
		c.Printf("Success! Rolled back %s to revision %d\n", h.Key, r.Index)
		if !r.TTLKnown {
			c.Warnf("Warning: history did not record whether %s had a TTL at revision %d; lictor kv get -detailed shows whether it has one now\n",
				cli.Printable(h.Key), r.Index)
		}
		return nil
	}
}

// NewPurge implements "lictor kv purge".
func NewPurge(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	recurse := fs.Bool("recurse", false, "Purge all keys under the prefix, which is taken literally. Use / for all keys.")
	return func(ctx context.Context, args []string) error {
		key, err := keyArgument(args, 1)
		if err == nil && *recurse {
			err = refuseParent(args)
		}
		if err != nil {
			return err
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		const endpoint = "/v1/kv-history/revisions"
		request := apiclient.Request{Method: http.MethodDelete, Path: prefixPath(endpoint, key), Query: url.Values{"recurse": {""}}}
		if !*recurse {
			h, err := readHistory(ctx, cl, key)
			if err != nil {
				return err
			}
			key = h.Key
			request = apiclient.Request{Method: http.MethodDelete, Path: endpoint + "/" + key}
		}
		if err := cl.Call(ctx, request, nil); err != nil {
			return historyError("purging KV history", err)
		}
		c.Printf("Success! Purged the history of: %s\n", args[0])
		return nil
	}
}
