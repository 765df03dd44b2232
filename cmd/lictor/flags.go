package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
)

// The standard flag package parses flags instead of cobra, to match Consul's syntax: one or two dashes, -name=value or
// -name value, and all flags before the first argument.

// parse parses flags and returns the positional arguments. It returns flag.ErrHelp if help was requested.
func parse(fs *flag.FlagSet, args []string) ([]string, error) {
	fs.SetOutput(io.Discard)
	fs.Usage = func() {}
	err := fs.Parse(args)
	for err == nil && takeBoolWord(fs, args) {
		args = fs.Args()[1:]
		err = fs.Parse(args)
	}
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		return nil, usagef("%s", err)
	}
	return fs.Args(), err
}

// A boolWord is a boolean flag whose value may also be the next argument: -name, -name=true or -name true. Empty means false.
type boolWord bool

func (b *boolWord) String() string { return strconv.FormatBool(bool(*b)) }

func (b *boolWord) IsBoolFlag() bool { return true }

func (b *boolWord) Set(s string) error {
	v, err := strconv.ParseBool(cmp.Or(s, "false"))
	if err == nil {
		*b = boolWord(v)
	}
	return err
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
	b, ok := f.Value.(*boolWord)
	return ok && b.Set(fs.Arg(0)) == nil
}

// ignoreArguments warns about arguments that a command does not use. Consul ignores them silently.
func (c *console) ignoreArguments(args []string) {
	if len(args) > 0 { // not echoed: they may include a token
		c.warnf("Warning: ignoring %d argument(s) after the flags; write boolean flags as -name=false and quote values with spaces\n", len(args))
	}
}

// ignoreNonFlags is IgnoreArguments for commands that delete data or grant access. It refuses to skip a flag, such as -cas
// or -datacenter, that follows a stray argument.
func (c *console) ignoreNonFlags(args []string) error {
	for _, arg := range args {
		if name, _, _ := strings.Cut(arg, "="); strings.HasPrefix(name, "-") {
			return failf("Too many arguments (expected 0, got %d): %s follows an argument and would be ignored", len(args), name)
		}
	}
	c.ignoreArguments(args)
	return nil
}

// optional is a flag value that records whether it was set.
type optional[T any] struct {
	value T
	set   bool
}

// or returns the value if it was set, and other otherwise.
func (o optional[T]) or(other T) T {
	if o.set {
		return o.value
	}
	return other
}

// variable adapts an Optional to flag.Value, using read as the parser.
type variable[T any] struct {
	to   *optional[T]
	read func(string) (T, error)
}

func (v variable[T]) String() string {
	if v.to == nil || !v.to.set {
		return ""
	}
	return fmt.Sprint(v.to.value)
}

func (v variable[T]) Set(s string) error {
	value, err := v.read(s)
	if err == nil {
		*v.to = optional[T]{value, true}
	}
	return err
}

func text(to *optional[string]) flag.Value {
	return variable[string]{to, func(s string) (string, error) { return s, nil }}
}

func span(to *optional[time.Duration]) flag.Value {
	return variable[time.Duration]{to, time.ParseDuration}
}

func count(to *optional[uint64]) flag.Value {
	return variable[uint64]{to, func(s string) (uint64, error) { return strconv.ParseUint(s, 0, 64) }}
}

// toggle is an optional boolean flag. A bare -name means true.
type toggle struct{ variable[bool] }

func choice(to *optional[bool]) flag.Value {
	return toggle{variable[bool]{to, strconv.ParseBool}}
}

func (toggle) IsBoolFlag() bool { return true }

// A list collects the values of a flag that may be repeated.
type list []string

func (l *list) String() string { return strings.Join(*l, ",") }

func (l *list) Set(s string) error {
	*l = append(*l, s)
	return nil
}

// pairs collects key=value from a flag that may be repeated.
type pairs map[string]string

func (p pairs) String() string { return "" }

func (p pairs) Set(s string) error {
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
