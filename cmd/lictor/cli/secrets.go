package cli

import (
	"path/filepath"

	"lictor/internal/foundation/sys/atomicfile"
)

// WarnIfExposed warns, once for each command, if all users can read a file that was written with the mode of a key or token.
func (c *Console) WarnIfExposed(path string) {
	if c.warnedExposed || !atomicfile.WorldReadable(path) {
		return
	}
	c.warnedExposed = true
	c.Warnf("Warning: all users on this host can read the secrets that this command writes in %s. "+
		"Restrict their mode, or the mount options if the volume ignores chmod.\n", filepath.Dir(path))
}
