//go:build !linux

package logging

import "os"

// hasCachedLink returns false, because only Linux can be asked for cached attributes.
func hasCachedLink(*os.File) bool { return false }
