//go:build unix

package subprocess

import (
	"bytes"
	"cmp"
)

// ScriptExtension is the file name extension that Script needs.
const ScriptExtension = ""

// ShellFrom returns the arguments that run a command line with $SHELL, or /bin/sh if that is unset.
func ShellFrom(getenv func(string) string, line string) []string {
	return []string{cmp.Or(getenv("SHELL"), "/bin/sh"), "-c", line}
}

// Script returns the arguments that run an executable script file with the given content.
func Script(path string, content []byte) ([]string, error) {
	if bytes.HasPrefix(content, []byte("#!")) {
		return []string{path}, nil
	}
	return []string{"/bin/sh", path}, nil
}
