// Package release names the running release of Lictor and orders release numbers.
package release

import (
	"slices"
	"strconv"
	"strings"
)

// Current is the release that this build belongs to, without a suffix such as "-dev".
const Current = "0.14.0"

// Previous is the oldest release that may run beside this one, and the only one to roll back to.
const Previous = "0.13.0"

// AtLeast reports whether version is the release minimum or a later one. An empty or malformed version is older than every release.
func AtLeast(version, minimum string) bool {
	return slices.Compare(parse(version), parse(minimum)) >= 0
}

// Valid reports whether version has the form MAJOR.MINOR.PATCH.
func Valid(version string) bool { return parse(version) != nil }

// parse returns the three numbers of a version, or nil if it is malformed.
func parse(version string) []uint64 {
	parts := strings.SplitN(version, ".", 3)
	if len(parts) != 3 {
		return nil
	}
	numbers := make([]uint64, len(parts))
	for i, part := range parts {
		n, err := strconv.ParseUint(part, 10, 32)
		if err != nil {
			return nil
		}
		numbers[i] = n
	}
	return numbers
}
