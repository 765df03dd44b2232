package proccluster

import "slices"

// WithInput returns the command with its standard input redirected from a file or a named pipe. It needs sh.
func (c Command) WithInput(path string) Command {
	c.Wrapper = slices.Concat([]string{"/bin/sh", "-c", `exec "$@" <"$0"`, path}, c.Wrapper)
	return c
}
