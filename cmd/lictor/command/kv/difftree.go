package kv

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/kv"
)

// treeDiff holds the flags of "lictor kv diff -recurse".
type treeDiff struct {
	recurse, namesOnly, exitCode bool
	fromDC, toDC                 string
}

func (d *treeDiff) declare(fs *flag.FlagSet) {
	fs.BoolVar(&d.recurse, "recurse", false, "Compare the keys under two prefixes instead of the revisions of one key.")
	fs.StringVar(&d.fromDC, "from-datacenter", "", "With -recurse: the datacenter `name` of the first prefix.")
	fs.StringVar(&d.toDC, "to-datacenter", "", "With -recurse: the datacenter `name` of the second prefix.")
	fs.BoolVar(&d.namesOnly, "keys", false, "With -recurse: name the keys that differ, without their values.")
	fs.BoolVar(&d.exitCode, "exit-code", false, "With -recurse: exit with 2 if the prefixes differ.")
}

// A tree holds the entries under a prefix, by the rest of their key.
type tree struct {
	datacenter, prefix string
	entries            map[string]kv.Entry
	filtered           bool // ACLs hid some
}

// label names a key of the tree in the output.
func (t *tree) label(name string) string {
	if t.datacenter == "" {
		return cli.Printable(t.prefix + name)
	}
	return cli.Printable(t.datacenter + ":" + t.prefix + name)
}

// readEntries returns the entries under a prefix, and whether ACLs hid any. An empty datacenter means the client's.
func readEntries(ctx context.Context, cl *apiclient.Client, prefix, datacenter string) (entries []kv.Entry, filtered bool, err error) {
	q := url.Values{"recurse": {""}}
	if datacenter != "" {
		q.Set("dc", datacenter)
	}
	res, err := cl.Do(ctx, apiclient.Request{Method: http.MethodGet, Path: "/v1/kv/" + prefix, Query: q})
	filtered = apiclient.Filtered(res, err)
	if apiclient.NotFound(err) {
		return nil, filtered, nil
	}
	if err != nil {
		return nil, false, err
	}
	defer res.Body.Close()
	err = json.NewDecoder(res.Body).Decode(&entries)
	return entries, filtered, err
}

// load reads the entries. It warns if ACLs hide some, which would otherwise look like missing keys.
func (t *tree) load(ctx context.Context, cl *apiclient.Client, c *cli.Console) error {
	entries, filtered, err := readEntries(ctx, cl, t.prefix, t.datacenter)
	switch {
	case err != nil:
		return err
	case filtered:
		c.Warnf("Warning: ACLs hide some keys under %s, so the comparison is incomplete\n", t.label(""))
	case len(entries) == 0:
		c.Warnf("Warning: %s has no keys that the token can read\n", t.label(""))
	}
	t.entries, t.filtered = map[string]kv.Entry{}, filtered
	for _, e := range entries {
		t.entries[strings.TrimPrefix(e.Key, t.prefix)] = e
	}
	return nil
}

// run compares the prefixes in args. One prefix is enough for two datacenters.
func (d *treeDiff) run(ctx context.Context, cl *apiclient.Client, report *cli.Report, args []string) error {
	c := report.Console
	if len(args) == 1 && d.fromDC != d.toDC {
		args = []string{args[0], args[0]}
	}
	if len(args) != 2 {
		return cli.Failf("Error! -recurse needs two prefixes, or one prefix and -from-datacenter or -to-datacenter")
	}
	from, to := &tree{datacenter: d.fromDC, prefix: folder(args[0])}, &tree{datacenter: d.toDC, prefix: folder(args[1])}
	for _, t := range []*tree{from, to} {
		if err := t.load(ctx, cl, c); err != nil {
			return cli.Failf("Error reading %s: %w", t.label(""), err)
		}
	}
	differences, differ := d.compare(from, to)
	if err := report.Print(cli.NonNil(differences), func() { d.print(c, from, to, differences) }); err != nil {
		return err
	}
	switch {
	case !d.exitCode:
	case differ:
		return &cli.ExitError{Code: cli.ExitNoMatch, Err: errors.New("the prefixes differ")}
	case from.filtered || to.filtered || len(from.entries) == 0:
		return cli.Failf("Error! Cannot tell whether the prefixes are equal: ACLs hide keys, or there are none")
	}
	return nil
}

// folder returns a prefix that ends with a slash, so that "prod" does not include "prod-old/". The root is "".
func folder(prefix string) string {
	if prefix = strings.TrimPrefix(prefix, "/"); prefix == "" || strings.HasSuffix(prefix, "/") {
		return prefix
	}
	return prefix + "/"
}

// A difference is a key that two trees do not have with the same value and flags. From or To is nil if that tree lacks it.
type difference struct {
	Key      string // without the prefix
	From, To *kv.Entry
}

// compare returns the differences in values and flags, and reports whether any is certain. A key that ACLs may hide is not.
func (d *treeDiff) compare(from, to *tree) (differences []difference, certain bool) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(from.entries)), maps.Keys(to.entries))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		a, inFrom := from.entries[name]
		b, inTo := to.entries[name]
		switch {
		case !inTo:
			differences = append(differences, difference{name, &a, nil})
			certain = certain || !to.filtered
		case !inFrom:
			differences = append(differences, difference{name, nil, &b})
			certain = certain || !from.filtered
		case a.Flags != b.Flags || !bytes.Equal(a.Value, b.Value):
			differences = append(differences, difference{name, &a, &b})
			certain = true
		}
		if d.namesOnly {
			a.Value, b.Value = nil, nil
		}
	}
	return differences, certain
}

func (d *treeDiff) print(c *cli.Console, from, to *tree, differences []difference) {
	for _, diff := range differences {
		name, a, b := diff.Key, diff.From, diff.To
		switch {
		case b == nil:
			c.Printf("Only in %s: %s\n", from.label(""), cli.Printable(name))
		case a == nil:
			c.Printf("Only in %s: %s\n", to.label(""), cli.Printable(name))
		default:
			c.Printf("Keys %s and %s differ\n", from.label(name), to.label(name))
			if !d.namesOnly {
				printDiff(c, version{from.label(name), a.Flags, a.Value}, version{to.label(name), b.Flags, b.Value})
			}
		}
	}
}
