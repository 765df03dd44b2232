package cli

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/inputlimit"
)

// Report holds the client flags and -format for commands that print a response as text or JSON.
type Report struct {
	Console *Console
	cn      *Connection
	format  string
}

// ReportFlags declares the client flags and -format.
func (c *Console) ReportFlags(fs *flag.FlagSet) *Report {
	r := &Report{Console: c, cn: c.ClientFlags(fs)}
	fs.StringVar(&r.format, "format", "pretty", "Output `format`: pretty or json.")
	return r
}

// Open rejects positional arguments, validates -format and returns an API client.
func (r *Report) Open(args []string) (*apiclient.Client, error) {
	if err := NoArguments(args); err != nil {
		return nil, err
	}
	if err := r.CheckFormat(); err != nil {
		return nil, err
	}
	return r.cn.Client()
}

// CheckFormat validates -format, for a command that may not call Open.
func (r *Report) CheckFormat() error {
	if r.format != "pretty" && r.format != "json" {
		return Failf("Unknown format: %s", r.format)
	}
	return nil
}

// Connection returns the client flags, for a command that also calls a second agent.
func (r *Report) Connection() *Connection { return r.cn }

// IsJSON reports whether -format is json.
func (r *Report) IsJSON() bool { return r.format == "json" }

// Print writes v as JSON, or calls pretty for text output.
func (r *Report) Print(v any, pretty func()) error {
	if r.format == "json" {
		return r.Console.JSON(v)
	}
	pretty()
	return nil
}

// JSON prints a value, indented.
func (c *Console) JSON(v any) error {
	out, err := json.Marshal(v)
	if err != nil {
		return err
	}
	c.Printf("%s\n", inputlimit.Indent(out))
	return nil
}

// JoinPairs formats a map as sorted, comma-separated key=value pairs.
func JoinPairs(m map[string]string) string {
	var all []string
	for _, k := range slices.Sorted(maps.Keys(m)) {
		all = append(all, k+"="+m[k])
	}
	return strings.Join(all, ", ")
}

// QuoteNames formats the first few of the distinct names, in sorted order.
func QuoteNames(names []string) string {
	const limit = 10
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > limit {
		return fmt.Sprintf("%q and %d more", names[:limit], len(names)-limit)
	}
	return fmt.Sprintf("%q", names)
}
