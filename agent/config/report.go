package config

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"lictor/internal/foundation/abandon"
)

const (
	ms   = time.Millisecond
	day  = 24 * time.Hour
	week = 7 * day
)

// A report collects validation errors and warnings.
type report struct {
	origins  map[string]Origin
	problems Problems
	warnings []string

	pathSearch *abandon.Runner // see Options.PathSearch
}

// isSet reports whether a source set the key.
func (r *report) isSet(key string) bool {
	_, ok := r.origins[key]
	return ok
}

// reject records an error, located at the key or its nearest parent that a source set.
func (r *report) reject(key, format string, args ...any) {
	o := r.origin(key)
	r.problems = append(r.problems, Problem{File: o.File, Line: o.Line, Key: key, Text: fmt.Sprintf(format, args...)})
}

// warn records a warning.
func (r *report) warn(format string, args ...any) {
	r.warnings = append(r.warnings, fmt.Sprintf(format, args...))
}

// warnKey adds a warning that names the key, and the file and line that set it.
func (r *report) warnKey(key, format string, args ...any) {
	o := r.origin(key)
	r.warn("%s", Problem{File: o.File, Line: o.Line, Key: key, Text: fmt.Sprintf(format, args...)})
}

// ifUsed runs check. If the settings it checks are not used, its errors become warnings that give the reason.
func (r *report) ifUsed(used bool, reason string, check func(*report)) {
	before := len(r.problems)
	check(r)
	if used {
		return
	}
	for _, p := range r.problems[before:] {
		r.warn("%s (ignored: %s)", p, reason)
	}
	r.problems = r.problems[:before]
}

func (r *report) origin(key string) Origin {
	for key != "" {
		if o, ok := r.origins[key]; ok {
			return o
		}
		key = key[:max(0, strings.LastIndexAny(key, ".["))]
	}
	return Origin{}
}

// atLeast rejects a value below a limit.
func atLeast[T int | ~int64 | uint | uint64 | float64](r *report, key string, v, limit T) {
	if v < limit {
		r.reject(key, "is %v, but must be %v or more", v, limit)
	}
}

// oneOf rejects a value that is not in allowed.
func (r *report) oneOf(key, word string, allowed ...string) {
	if !slices.Contains(allowed, word) {
		r.reject(key, "is %q, but must be one of: %s", word, strings.Join(allowed, ", "))
	}
}

// matches rejects text that does not match pattern. description explains the pattern in the error.
func (r *report) matches(key, text, pattern, description string) {
	if ok, err := regexp.MatchString(pattern, text); err != nil || !ok {
		r.reject(key, "is %q, but must be %s", text, description)
	}
}

// onlyOf reports whether text is non-empty and contains only ASCII letters, digits and characters in extra.
func onlyOf(text, extra string) bool {
	for _, c := range text {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && !strings.ContainsRune(extra, c) {
			return false
		}
	}
	return text != ""
}

// networks parses CIDR blocks and rejects invalid ones.
func (r *report) networks(key string, texts []string) []netip.Prefix {
	var all []netip.Prefix
	for _, text := range texts {
		network, err := netip.ParsePrefix(text)
		if err != nil {
			r.reject(key, "contains %q, which is not a network such as \"10.0.0.0/8\"", text)
			continue
		}
		all = append(all, network.Masked())
	}
	return all
}
