package subprocess

import (
	"os"
	"strings"
)

// Linux's limits for scripts.
const (
	maxShebang      = 256 // bytes of the first line
	maxInterpreters = 4   // scripts that interpret each other
)

// preload reads the start of a program and of its interpreter, so that a hung mount blocks this call instead of execve. The Go runtime
// cannot stop a thread that waits for its child's execve, so the next garbage collection would freeze the whole process.
// That can still happen if the mount hangs between this read and execve, or if a cache answers the read but not execve.
//
// It ignores errors: a program need not be readable, and starting it reports the others.
func preload(path string) {
	for n := 0; n <= maxInterpreters && path != ""; n++ {
		path = interpreter(path)
	}
}

// interpreter returns the program that a file's #! line names, or "".
func interpreter(path string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // opening a named pipe would block
		return ""
	}
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	head := make([]byte, maxShebang)
	n, _ := f.Read(head)
	line, _, _ := strings.Cut(string(head[:n]), "\n")
	line, isScript := strings.CutPrefix(line, "#!")
	if words := strings.Fields(line); isScript && len(words) > 0 {
		return words[0]
	}
	return ""
}
