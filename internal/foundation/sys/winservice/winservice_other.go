//go:build !windows

package winservice

import (
	"errors"
	"os"
)

// Run calls main with the standard streams.
func Run(_ chan<- os.Signal, main Main) int { return main(os.Stdout, os.Stderr) }

// State fails, because only Windows has a service control manager.
func State(string) (state string, running bool, err error) { return "", false, errors.ErrUnsupported }
