package snapshot

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/snapshot"
)

type inspectOptions struct {
	format string
	keys   bool
	depth  int
	filter string
}

// NewInspect implements "lictor snapshot inspect".
func NewInspect(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	var o inspectOptions
	fs.StringVar(&o.format, "format", "pretty", "Output `format`: pretty or json.")
	fs.BoolVar(&o.keys, "kvdetails", false, "Include KV usage by key prefix.")
	fs.IntVar(&o.depth, "kvdepth", 2, "With -kvdetails: group keys by this `number` of path segments, or 0 for whole keys.")
	fs.StringVar(&o.filter, "kvfilter", "", "With -kvdetails: count only keys with this `prefix`.")
	return func(_ context.Context, args []string) error {
		name, err := oneFile(args)
		if err != nil {
			return err
		}
		report, err := o.inspect(name)
		var missing *os.PathError
		switch {
		case errors.As(err, &missing):
			return cli.Failf("Error opening snapshot file: %w", err)
		case err != nil:
			return cli.Failf("Error reading snapshot: %w", err)
		case o.format == "json":
			return c.JSON(report)
		case o.format != "pretty":
			return cli.Failf("Error outputting enhanced snapshot data: Unknown format: %s", o.format)
		}
		report.print(c, o.keys)
		return nil
	}
}

// recordStats holds the count and size of one group of records.
type recordStats struct {
	Name  string
	Count int
	Sum   int // bytes
}

// summary is the output of snapshot inspect.
type summary struct {
	Meta        snapshot.Meta
	Stats       []recordStats
	TotalSize   int
	StatsKV     []recordStats
	TotalSizeKV int
}

func (o inspectOptions) inspect(name string) (*summary, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	rows, keys := map[string]*recordStats{}, map[string]*recordStats{}
	report := &summary{}
	report.Meta, err = readSnapshot(file, func(state io.Reader) error {
		return readRecords(state, func(r record) error {
			add(rows, r.kind, r.size)
			report.TotalSize += r.size
			if o.keys && r.kind == "KVS" && strings.HasPrefix(r.key, o.filter) {
				add(keys, o.keyPrefix(r.key), r.size)
				report.TotalSizeKV += r.size
			}
			return nil
		})
	})
	report.Stats, report.StatsKV = sorted(rows), sorted(keys)
	return report, err
}

func (o inspectOptions) keyPrefix(key string) string {
	parts := strings.Split(key, "/")
	if o.depth > 0 && len(parts) > o.depth {
		parts = parts[:o.depth]
	}
	return strings.Join(parts, "/")
}

func add(to map[string]*recordStats, name string, size int) {
	t := to[name]
	if t == nil {
		t = &recordStats{Name: name}
		to[name] = t
	}
	t.Count++
	t.Sum += size
}

func sorted(m map[string]*recordStats) []recordStats {
	var all []recordStats
	for _, t := range m {
		all = append(all, *t)
	}
	slices.SortFunc(all, func(a, b recordStats) int { return cmp.Or(cmp.Compare(b.Sum, a.Sum), cmp.Compare(a.Name, b.Name)) })
	return all
}

func (r *summary) print(c *cli.Console, keys bool) {
	cli.WriteColumns(c, [][]string{
		{"ID", r.Meta.ID}, {"Size", fmt.Sprint(r.Meta.Size)}, {"Index", fmt.Sprint(r.Meta.Index)},
		{"Term", fmt.Sprint(r.Meta.Term)}, {"Version", fmt.Sprint(r.Meta.Version)},
	}, " ")
	printStats(c, "Type", r.Stats, r.TotalSize)
	if keys {
		printStats(c, "Key Name", r.StatsKV, r.TotalSizeKV)
	}
}

func printStats(c *cli.Console, title string, tallies []recordStats, total int) {
	table := [][]string{{title, "Count", "Size"}, {"----", "----", "----"}}
	for _, t := range tallies {
		table = append(table, []string{t.Name, fmt.Sprint(t.Count), bytesText(t.Sum)})
	}
	table = append(table, []string{"----", "----", "----"}, []string{"Total", "", bytesText(total)})
	c.Printf("\n")
	cli.WriteColumns(c, table, " ")
}

func bytesText(n int) string {
	size, unit := float64(n), 0
	for size >= 1024 && unit < 3 {
		size, unit = size/1024, unit+1
	}
	if unit == 0 {
		return fmt.Sprintf("%dB", n)
	}
	return fmt.Sprintf("%.1f%s", size, []string{"B", "KB", "MB", "GB"}[unit])
}
