//go:build !linux

package envoy

import "errors"

func checkWatchable(string) error { return errors.ErrUnsupported }
