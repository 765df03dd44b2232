// Package winservice runs the program as a Windows service and queries the state of other services.
package winservice

import "io"

// Main is the body of a program. It returns the exit code.
type Main func(stdout, stderr io.Writer) int
