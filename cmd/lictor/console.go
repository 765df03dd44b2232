package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"lictor/cmd/lictor/client"
)

// console is a command's interface to its process: standard streams, environment and signals.
type console struct {
	name   string // base name of the executable
	in     io.Reader
	out    io.Writer
	err    io.Writer
	getenv func(string) string
	// Signals delivers SIGINT, SIGTERM and SIGHUP. The first one cancels the command's context, unless the command is a
	// daemon, which reads the channel itself.
	signals <-chan os.Signal
}

func (c *console) printf(format string, args ...any) { fmt.Fprintf(c.out, format, args...) }

func (c *console) warnf(format string, args ...any) { fmt.Fprintf(c.err, format, args...) }

func (c *console) warnAll(warnings []string) {
	for _, warning := range warnings {
		c.warnf("%s\n", warning)
	}
}

// columns prints rows with their cells aligned.
func (c *console) columns(rows [][]string) { writeColumns(c.out, rows, "") }

func writeColumns(to io.Writer, rows [][]string, indent string) {
	var widths []int
	for _, row := range rows {
		for i, cell := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	for _, row := range rows {
		line := indent
		for i, cell := range row {
			line += cell + strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell)+2)
		}
		fmt.Fprintln(to, strings.TrimRight(line, " "))
	}
}

// Exit codes.
const (
	exitOK      = 0
	exitError   = 1
	exitNothing = 2   // a query without a match
	exitUnknown = 127 // no such command
)

// failure is an error with an exit code. Nothing is printed if Err is nil.
type failure struct {
	code  int
	err   error
	usage bool // whether the command's help follows the error
}

func (f *failure) Error() string {
	if f.err == nil {
		return ""
	}
	return f.err.Error()
}

func (f *failure) Unwrap() error { return f.err }

// failf returns an error with exit code 1. Its text is printed as is.
func failf(format string, args ...any) error {
	return &failure{code: exitError, err: fmt.Errorf(format, args...)}
}

// usagef is like Failf, but also prints the command's help. Use it where Consul does so.
func usagef(format string, args ...any) error {
	return &failure{code: exitError, err: fmt.Errorf(format, args...), usage: true}
}

// report prints an error and returns the exit code; help prints the help of the command that failed.
func (c *console) report(err error, help func(io.Writer)) int {
	if err == nil {
		return exitOK
	}
	code := exitError
	var f *failure
	if errors.As(err, &f) {
		code = f.code
	}
	if text := err.Error(); text != "" {
		c.warnf("%s\n", text)
	}
	var away *client.Unreachable
	if errors.As(err, &away) && away.Hint != "" {
		c.warnf("%s\n", away.Hint)
	}
	if f != nil && f.usage {
		if f.err != nil {
			c.warnf("\n")
		}
		help(c.err)
	}
	return code
}
