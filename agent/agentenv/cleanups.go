package agentenv

import (
	"errors"
)

// cleanups is a stack of shutdown functions.
type cleanups []func() error

// Add registers a function to run at shutdown.
func (c *cleanups) Add(undo func() error) { *c = append(*c, undo) }

// Run calls each function once, in reverse order.
func (c *cleanups) Run() error {
	var errs []error
	for len(*c) > 0 {
		last := len(*c) - 1
		undo := (*c)[last]
		*c = (*c)[:last]
		errs = append(errs, undo())
	}
	return errors.Join(errs...)
}
