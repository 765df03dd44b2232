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
	r := c.FormatFlag(fs)
	r.cn = c.ClientFlags(fs)
	return r
}

// FormatFlag declares only -format, for a command without client flags. Call CheckFormat in place of Open.
func (c *Console) FormatFlag(fs *flag.FlagSet) *Report {
	r := &Report{Console: c}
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

// NonNil returns a list that is [] in JSON, and not null, if it is empty.
func NonNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// Verbatim decodes the fields of a response that the text output needs, and encodes as the whole response.
type Verbatim[T any] struct {
	Value T
	raw   json.RawMessage
}

// UnmarshalJSON implements json.Unmarshaler.
func (v *Verbatim[T]) UnmarshalJSON(text []byte) error {
	v.raw = slices.Clone(text)
	return json.Unmarshal(text, &v.Value)
}

// MarshalJSON implements json.Marshaler.
func (v Verbatim[T]) MarshalJSON() ([]byte, error) { return v.raw.MarshalJSON() }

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
