package configentry

import (
	"fmt"

	"lictor/internal/foundation/inputlimit"
)

// An errorList collects validation errors and formats them as Consul does.
type errorList []string

// addf adds an error unless the list is full.
func (l *errorList) addf(format string, args ...any) {
	if !l.full() {
		*l = append(*l, fmt.Sprintf(format, args...))
	}
}

// full reports whether the list has more errors than are reported.
func (l errorList) full() bool { return len(l) > inputlimit.MaxErrors }

// err returns nil if the list is empty.
func (l errorList) err() error {
	if len(l) == 0 {
		return nil
	}
	return invalidf("%s", inputlimit.FormatErrors(l))
}
