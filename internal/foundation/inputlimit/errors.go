package inputlimit

import (
	"fmt"
	"strings"
)

// MaxErrors is how many errors of one request are reported. Collecting can stop once there are more.
const MaxErrors = 20

// FormatErrors formats a list of errors as Consul does, up to MaxErrors.
func FormatErrors(errs []string) string {
	head := fmt.Sprintf("%d errors occurred:", len(errs))
	switch {
	case len(errs) == 1:
		head = "1 error occurred:"
	case len(errs) > MaxErrors:
		head, errs = fmt.Sprintf("more than %d errors occurred, including:", MaxErrors), errs[:MaxErrors]
	}
	return head + "\n\t* " + strings.Join(errs, "\n\t* ") + "\n\n"
}
