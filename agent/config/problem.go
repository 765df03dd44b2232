package config

import (
	"fmt"
	"slices"
	"strings"
)

// A Problem is a configuration error and its location.
type Problem struct {
	File    string // a path, or the flag; empty if no source is at fault
	Line    int    // 0 if not known
	Key     string // the dotted key; empty for a syntax error
	Text    string // the error message, without the key
	Unknown bool   // Key is not in the schema
	Hint    string // allowed values or a suggested key; may be empty

	summary string // the text of Problems.Error for an unreadable or unparsable file
}

// String formats the location, the error and the hint: "agent.hcl:3: ports.htp: unknown key; ...".
func (p Problem) String() string {
	var b strings.Builder
	if p.File != "" {
		b.WriteString(p.File)
		if p.Line > 0 {
			fmt.Fprintf(&b, ":%d", p.Line)
		}
		b.WriteString(": ")
	}
	if p.Key != "" {
		b.WriteString(p.Key + ": ")
	}
	b.WriteString(p.Text)
	if p.Hint != "" {
		b.WriteString("; " + p.Hint)
	}
	return b.String()
}

// short formats the problem without its file name.
func (p Problem) short() string {
	if p.Unknown {
		return "invalid config key " + p.Key
	}
	p.File = ""
	return p.String()
}

// Problems is a list of configuration errors.
type Problems []Problem

// Error uses Consul's format: one line for an unreadable or unparsable file, otherwise a list per file. Problems without a file get
// one line each.
func (ps Problems) Error() string {
	var parts []string
	for rest := ps; len(rest) > 0; {
		file := rest[0].File
		n := slices.IndexFunc(rest, func(p Problem) bool { return p.File != file })
		if n < 0 {
			n = len(rest)
		}
		parts = append(parts, rest[:n].ofFile(file))
		rest = rest[n:]
	}
	return strings.Join(parts, "\n")
}

func (ps Problems) ofFile(file string) string {
	if file == "" {
		lines := make([]string, len(ps))
		for i, p := range ps {
			lines[i] = p.String()
		}
		return strings.Join(lines, "\n")
	}
	if ps[0].summary != "" {
		return ps[0].summary
	}
	noun := "errors"
	if len(ps) == 1 {
		noun = "error"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "failed to parse %s: %d %s occurred:", file, len(ps), noun)
	for _, p := range ps {
		b.WriteString("\n\t* " + p.short())
	}
	return b.String()
}

// Explain returns one line per problem, with file, line, key and hint.
func (ps Problems) Explain() string {
	lines := make([]string, len(ps))
	for i, p := range ps {
		lines[i] = p.String()
	}
	return strings.Join(lines, "\n")
}

// Invalid holds the problems of a configuration that was decoded but failed validation.
type Invalid struct{ Problems }

// Error returns one line per problem.
func (e Invalid) Error() string { return e.Explain() }

// Unwrap returns the Problems.
func (e Invalid) Unwrap() error { return e.Problems }
