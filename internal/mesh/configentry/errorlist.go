package configentry

import (
	"fmt"
	"strings"
)

// An errorList collects validation errors and formats them as Consul does.
type errorList []string

func (l *errorList) addf(format string, args ...any) { *l = append(*l, fmt.Sprintf(format, args...)) }

// err returns nil if the list is empty.
func (l errorList) err() error {
	switch len(l) {
	case 0:
		return nil
	case 1:
		return refuse("1 error occurred:\n\t* %s\n\n", l[0])
	}
	return refuse("%d errors occurred:\n\t* %s\n\n", len(l), strings.Join(l, "\n\t* "))
}
