//go:build !windows

package top

import "os"

// enableControlSequences does nothing: only Windows consoles need it.
func enableControlSequences(*os.File) (restore func(), err error) { return func() {}, nil }
