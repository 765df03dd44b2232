package cli

import (
	"errors"
	"flag"
	"fmt"
	"reflect"
	"strings"
	"time"

	"lictor/internal/foundation/decoding"
	"lictor/internal/foundation/duration"
	"lictor/internal/foundation/spelling"
)

// flagError adds the nearest flag and the way to the help to an error of the flag package. The help itself would push the error off the
// screen.
func flagError(fs *flag.FlagSet, err error) error {
	suggestion := ""
	if name, isUnknown := strings.CutPrefix(err.Error(), "flag provided but not defined: -"); isUnknown { // the error has no type
		var names []string
		fs.VisitAll(func(f *flag.Flag) { names = append(names, f.Name) })
		if nearest := spelling.Nearest(name, append(names, "help")); nearest != "" {
			suggestion = fmt.Sprintf("Did you mean -%s? ", nearest)
		}
	}
	return Failf("%w\n%sRun 'lictor %s -help' to list the flags", err, suggestion, fs.Name())
}

// expected returns the error for a flag's value that is no T. The flag package quotes the value.
func expected[T any](value string) error { return expectedType(reflect.TypeFor[T](), value) }

func expectedType(t reflect.Type, value string) error {
	return errors.New("expected " + decoding.Expected(t, value))
}

// An explainedValue is a number, boolean or duration of the flag package, whose own error is only "parse error".
type explainedValue struct {
	flag.Value
	of reflect.Type
}

// Set implements flag.Value.
func (v explainedValue) Set(s string) error {
	switch {
	case v.Value.Set(s) == nil:
		return nil
	case v.of == reflect.TypeFor[time.Duration]():
		_, err := duration.Parse(s)
		return err
	}
	return expectedType(v.of, s)
}

// IsBoolFlag lets a boolean flag be given without a value.
func (v explainedValue) IsBoolFlag() bool { return v.of.Kind() == reflect.Bool }

// explainValues wraps the flags that explainedValue describes until restore is called. The help needs their original type.
func explainValues(fs *flag.FlagSet) (restore func()) {
	original := map[*flag.Flag]flag.Value{}
	fs.VisitAll(func(f *flag.Flag) {
		getter, ok := f.Value.(flag.Getter)
		if !ok {
			return
		}
		switch value := getter.Get().(type) {
		case bool, int, int64, uint, uint64, float64, time.Duration:
			original[f] = f.Value
			f.Value = explainedValue{f.Value, reflect.TypeOf(value)}
		}
	})
	return func() {
		for f, value := range original {
			f.Value = value
		}
	}
}
