package cli

import (
	"errors"
	"flag"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestFlagForms(t *testing.T) {
	type flags struct {
		text    Optional[string]
		boolean Optional[bool]
		span    Optional[time.Duration]
		n       Optional[uint64]
		tags    List
		meta    Pairs
	}
	for _, c := range []struct {
		line string
		want flags
		rest string
	}{
		{"-text=a b", flags{text: Optional[string]{"a", true}}, "b"},
		{"--text a b", flags{text: Optional[string]{"a", true}}, "b"},
		{"-text= b", flags{text: Optional[string]{"", true}}, "b"},
		{"b -text=a", flags{}, "b -text=a"},
		{"-yes b", flags{boolean: Optional[bool]{true, true}}, "b"},
		{"-yes=false b", flags{boolean: Optional[bool]{false, true}}, "b"},
		{"-span=10s -n=3", flags{span: Optional[time.Duration]{10 * time.Second, true}, n: Optional[uint64]{3, true}}, ""},
		{"-tag=a -tag b -meta=k=v=w", flags{tags: List{"a", "b"}, meta: Pairs{"k": "v=w"}}, ""},
		{"-- -text=a", flags{}, "-text=a"},
	} {
		var got flags
		got.meta = Pairs{}
		fs := flag.NewFlagSet("", flag.ContinueOnError)
		fs.Var(StringValue(&got.text), "text", "")
		fs.Var(BoolValue(&got.boolean), "yes", "")
		fs.Var(DurationValue(&got.span), "span", "")
		fs.Var(Uint64Value(&got.n), "n", "")
		fs.Var(&got.tags, "tag", "")
		fs.Var(got.meta, "meta", "")
		rest, err := Parse(fs, strings.Fields(c.line))
		equal := got.text == c.want.text && got.boolean == c.want.boolean && got.span == c.want.span && got.n == c.want.n &&
			slices.Equal(got.tags, c.want.tags) && len(got.meta) == len(c.want.meta) && got.meta["k"] == c.want.meta["k"]
		if err != nil || !equal || strings.Join(rest, " ") != c.rest {
			t.Errorf("%s: %+v, %q, %v", c.line, got, rest, err)
		}
	}
}

func TestFlagErrors(t *testing.T) {
	for _, c := range []struct{ line, want string }{
		{"-span=abc", `invalid value "abc" for flag -span: invalid duration "abc": use a number with the unit ms, s, m or h, such as 90s or 720h`},
		{"-ttl=30d", `invalid value "30d" for flag -ttl: invalid duration "30d": use a number with the unit ms, s, m or h, such as 90s or 720h`},
		{"-meta==v", `invalid value "=v" for flag -meta: "=v" is not of the form key=value`},
		{"-nonsense", "flag provided but not defined: -nonsense"},
		{"-count=many", `invalid value "many" for flag -count: expected a whole number`},
		{"-index=-1", `invalid value "-1" for flag -index: expected a whole number that is not negative`},
		{"-yes=sure", `invalid boolean value "sure" for -yes: expected true or false`},
		{"-text", "flag needs an argument: -text"},
	} {
		var d Optional[time.Duration]
		var s Optional[string]
		fs := flag.NewFlagSet("kv put", flag.ContinueOnError)
		fs.Int("count", 0, "")
		fs.Bool("yes", false, "")
		fs.Var(Uint64Value(new(Optional[uint64])), "index", "")
		fs.Var(DurationValue(&d), "span", "")
		fs.Duration("ttl", 0, "")
		fs.Var(StringValue(&s), "text", "")
		fs.Var(Pairs{}, "meta", "")
		_, err := Parse(fs, strings.Fields(c.line))
		var f *ExitError
		if !errors.As(err, &f) || f.usage || err.Error() != c.want+"\nRun 'lictor kv put -help' to list the flags" {
			t.Errorf("%s: %v", c.line, err)
		}
	}
}
