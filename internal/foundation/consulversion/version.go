// Package consulversion records which version of Consul has which feature, config entry kind and field. RPC, replication,
// the snapshot export and the migration check all decide by it.
package consulversion

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A Version is a release of Consul. The zero value stands for an unknown or unspecified version, and has the features of 1.21.
type Version struct{ Major, Minor, Patch int }

// Parse reads a version such as "1.16.4", "v1.16.4+ent" or the gossip tag "1.16.4:abcdef12". "1.16" means 1.16.0.
func Parse(text string) (Version, error) {
	number := strings.TrimPrefix(text, "v")
	if end := strings.IndexFunc(number, func(r rune) bool { return r != '.' && (r < '0' || r > '9') }); end >= 0 {
		number = number[:end]
	}
	var n [3]int
	parts := strings.Split(number, ".")
	valid := len(parts) == 2 || len(parts) == 3
	for i := 0; valid && i < len(parts); i++ {
		var err error
		n[i], err = strconv.Atoi(parts[i])
		valid = err == nil
	}
	if !valid || n == [3]int{} {
		return Version{}, fmt.Errorf("invalid Consul version %q: use a form such as 1.16.4", text)
	}
	return Version{n[0], n[1], n[2]}, nil
}

// Of is like Parse, but returns the zero Version for an invalid text.
func Of(text string) Version {
	v, _ := Parse(text)
	return v
}

// OldestOf returns the oldest valid version in a list, or the zero Version.
func OldestOf(texts []string) (oldest Version) {
	for _, text := range texts {
		if v := Of(text); oldest.IsZero() || v.Before(oldest) {
			oldest = v
		}
	}
	return oldest
}

// String omits a patch number of 0.
func (v Version) String() string {
	if v.Patch == 0 {
		return fmt.Sprintf("%d.%d", v.Major, v.Minor)
	}
	return fmt.Sprintf("%d.%d.%d", v.Major, v.Minor, v.Patch)
}

// IsZero reports whether the version is unknown or unspecified.
func (v Version) IsZero() bool { return v == Version{} }

// Before reports whether v is older than other. It is false if either is zero.
func (v Version) Before(other Version) bool {
	return !v.IsZero() && cmp.Or(cmp.Compare(v.Major, other.Major), cmp.Compare(v.Minor, other.Minor), cmp.Compare(v.Patch, other.Patch)) < 0
}

func (v Version) series() Version { return Version{v.Major, v.Minor, 0} }

// TooOld reports whether v is older than Oldest.
func (v Version) TooOld() bool { return v.Before(Oldest) }

// TooNew reports whether v belongs to a series after Newest.
func (v Version) TooNew() bool { return Newest.Before(v.series()) }

// WasRun reports whether Lictor was run with a release of the same series.
func (v Version) WasRun() bool {
	return slices.ContainsFunc(RunVersions(), func(run string) bool { return Of(run).series() == v.series() })
}

// A Feature is something that older versions lack.
type Feature struct {
	Name  string // for messages, such as "a templated policy"
	Since Version
}

// Has reports whether v has the feature.
func (v Version) Has(f Feature) bool { return !cmp.Or(v, baseline).Before(f.Since) }

// Template returns the feature of one templated policy, such as "builtin/dns".
func Template(name string) Feature {
	return Feature{"the templated policy " + name, cmp.Or(templates[name], TemplatedPolicies.Since)}
}
