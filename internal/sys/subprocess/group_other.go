//go:build !unix

package subprocess

import "os/exec"

// inGroup does nothing where there are no process groups: only the command itself is killed when its time is over.
func inGroup(*exec.Cmd) {}
