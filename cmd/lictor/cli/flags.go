package cli

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"lictor/internal/foundation/duration"
)

// The standard flag package parses flags instead of cobra, to match Consul's syntax: one or two dashes, -name=value or
// -name value, and all flags before the first argument.

// Parse parses flags and returns the positional arguments. It returns flag.ErrHelp if help was requested.
func Parse(fs *flag.FlagSet, args []string) ([]string, error) {
	fs.SetOutput(io.Discard)
	fs.Usage = func() {}
	restore := explainValues(fs)
	defer restore()
	err := fs.Parse(args)
	for err == nil && takeBoolWord(fs, args) {
		args = fs.Args()[1:]
		err = fs.Parse(args)
	}
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		return nil, flagError(fs, err)
	}
	return fs.Args(), err
}

// BoolWord is a boolean flag whose value may also be the next argument: -name, -name=true or -name true. Empty means false.
type BoolWord bool

// String implements flag.Value.
func (b *BoolWord) String() string { return strconv.FormatBool(bool(*b)) }

// IsBoolFlag lets the flag be given without a value.
func (b *BoolWord) IsBoolFlag() bool { return true }

// Set implements flag.Value.
func (b *BoolWord) Set(s string) error {
	v, err := strconv.ParseBool(cmp.Or(s, "false"))
	if err != nil {
		return expected[bool](s)
	}
	*b = BoolWord(v)
	return nil
}

// takeBoolWord reports whether parsing args stopped at the value of a boolWord flag, and sets the flag if so.
func takeBoolWord(fs *flag.FlagSet, args []string) bool {
	last := len(args) - fs.NArg() - 1
	if fs.NArg() == 0 || last < 0 || !strings.HasPrefix(args[last], "-") {
		return false
	}
	f := fs.Lookup(strings.TrimLeft(args[last], "-"))
	if f == nil {
		return false
	}
	b, ok := f.Value.(*BoolWord)
	return ok && b.Set(fs.Arg(0)) == nil
}

// IgnoreArguments warns about arguments that a command does not use. Consul ignores them silently.
func (c *Console) IgnoreArguments(args []string) {
	if len(args) > 0 { // not echoed: they may include a token
		c.Warnf("Warning: ignoring %d argument(s) after the flags; quote values with spaces\n", len(args))
	}
}

// IgnoreNonFlags is IgnoreArguments for commands that delete data, grant access or affect availability. It refuses to skip a flag, such as -cas
// or -datacenter, that follows a stray argument, and the value in "-name false", which would turn that flag on.
func (c *Console) IgnoreNonFlags(args []string) error {
	if len(args) > 0 && strings.EqualFold(args[0], "false") {
		return Failf("Too many arguments (expected 0, got %d): write a boolean flag as -name=false", len(args))
	}
	for _, arg := range args {
		if name, _, _ := strings.Cut(arg, "="); strings.HasPrefix(name, "-") {
			return Failf("Too many arguments (expected 0, got %d): %s follows an argument and would be ignored", len(args), name)
		}
	}
	c.IgnoreArguments(args)
	return nil
}

// Optional is a flag value that records whether it was set.
type Optional[T any] struct {
	Value T
	IsSet bool
}

// Or returns the value if it was set, and other otherwise.
func (o Optional[T]) Or(other T) T {
	if o.IsSet {
		return o.Value
	}
	return other
}

// optionalValue adapts an Optional to flag.Value, using read as the parser.
type optionalValue[T any] struct {
	to   *Optional[T]
	read func(string) (T, error)
}

// String implements flag.Value.
func (v optionalValue[T]) String() string {
	if v.to == nil || !v.to.IsSet {
		return ""
	}
	return fmt.Sprint(v.to.Value)
}

// Set implements flag.Value.
func (v optionalValue[T]) Set(s string) error {
	value, err := v.read(s)
	if errors.As(err, new(*strconv.NumError)) {
		return expected[T](s)
	}
	if err == nil {
		*v.to = Optional[T]{value, true}
	}
	return err
}

// StringValue returns a flag.Value for an optional string.
func StringValue(to *Optional[string]) flag.Value {
	return optionalValue[string]{to, func(s string) (string, error) { return s, nil }}
}

// DurationValue returns a flag.Value for an optional duration.
func DurationValue(to *Optional[time.Duration]) flag.Value {
	return optionalValue[time.Duration]{to, duration.Parse}
}

// Uint64Value returns a flag.Value for an optional unsigned integer.
func Uint64Value(to *Optional[uint64]) flag.Value {
	return optionalValue[uint64]{to, func(s string) (uint64, error) { return strconv.ParseUint(s, 0, 64) }}
}

// optionalBool is an optional boolean flag. A bare -name means true.
type optionalBool struct{ optionalValue[bool] }

// BoolValue returns a flag.Value for an optional boolean.
func BoolValue(to *Optional[bool]) flag.Value {
	return optionalBool{optionalValue[bool]{to, strconv.ParseBool}}
}

// IsBoolFlag lets the flag be given without a value.
func (optionalBool) IsBoolFlag() bool { return true }

// List collects the values of a flag that may be repeated.
type List []string

// String implements flag.Value.
func (l *List) String() string { return strings.Join(*l, ",") }

// Set implements flag.Value.
func (l *List) Set(s string) error {
	*l = append(*l, s)
	return nil
}

// Pairs collects key=value from a flag that may be repeated.
type Pairs map[string]string

// String implements flag.Value.
func (p Pairs) String() string { return "" }

// Set implements flag.Value.
func (p Pairs) Set(s string) error {
	key, value, ok := strings.Cut(s, "=")
	switch {
	case !ok:
		return fmt.Errorf(`Missing "=" value in argument: %s`, s)
	case key == "":
		return fmt.Errorf("%q is not of the form key=value", s)
	}
	p[key] = value
	return nil
}

// NoArguments rejects positional arguments. Where Consul tolerates them, use IgnoreArguments or IgnoreNonFlags.
func NoArguments(args []string) error {
	if len(args) > 0 {
		return Failf("Too many arguments (expected 0, got %d)", len(args))
	}
	return nil
}
