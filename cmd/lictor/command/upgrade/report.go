package upgrade

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/cmd/lictor/preflight"
	"lictor/internal/foundation/release"
)

// Exit codes. The highest one that fits is used.
const (
	exitNotesApply = 2
	exitUnchecked  = 3
	exitBlocked    = 4
)

// Values of report.Files.
const (
	filesNotGiven = "not given"
	filesAccepted = "accepted"
	filesRejected = "rejected"
)

const consul = "Consul" // in place of a release

// releasesID identifies the finding that the oldest release among the members is unknown.
const releasesID = "releases"

// A finding is an upgrade note, or another subject of the check, with what was found out about it.
type finding struct {
	ID       string
	Release  string `json:",omitempty"` // that made the change
	Area     string
	When     string
	Text     string
	Triggers []string `json:",omitempty"` // the settings and objects that make the note apply
	Error    string   `json:",omitempty"` // why the check is incomplete

	blocks bool // it is also among the blockers
}

// A report is the output of the command. Each of its lists has the riskiest note first.
type report struct {
	From, To       string
	Datacenter     string
	Agent          string
	Members        map[string]int // by release
	CanSpareServer *bool          // nil if it could not be checked
	Files          string
	ConfigWarnings []string
	Blockers       []string
	Applies        []finding
	Unchecked      []finding
	Manual         []finding // notes that no data can decide
	NotApplicable  []string  // IDs

	upgraded bool // all members run this release
}

func newReport(k *preflight.Cluster) *report {
	return &report{
		To: release.Current, Datacenter: k.Datacenter, Agent: k.Node, Members: map[string]int{}, Files: filesNotGiven,
		ConfigWarnings: []string{}, Blockers: []string{}, Applies: []finding{}, Unchecked: []finding{}, Manual: []finding{}, NotApplicable: []string{},
	}
}

func (r *report) exitError() error {
	switch {
	case len(r.Blockers) > 0:
		return &cli.ExitError{Code: exitBlocked}
	case len(r.Unchecked) > 0 || slices.ContainsFunc(r.Applies, func(f finding) bool { return f.Error != "" }):
		return &cli.ExitError{Code: exitUnchecked}
	case len(r.Applies) > 0:
		return &cli.ExitError{Code: exitNotesApply}
	}
	return nil
}

func (r *report) print(c *cli.Console) {
	from := r.From
	if slices.ContainsFunc(r.Unchecked, func(f finding) bool { return f.ID == releasesID }) {
		from += " (assumed)"
	}
	c.Printf("Upgrade from %s to %s\n", from, r.To)
	c.Columns([][]string{
		{"Datacenter:", cli.Printable(r.Datacenter)}, {"Members:", r.describeMembers()},
		{"Can spare a server:", r.describeServers()}, {"Configuration:", r.describeFiles()},
	})
	section(c, "Blockers", r.Blockers, func(text string) { c.Printf("- %s\n", cli.Printable(text)) })
	section(c, "Configuration warnings", r.ConfigWarnings, func(text string) { c.Printf("- %s\n", cli.Printable(text)) })
	others := slices.DeleteFunc(slices.Clone(r.Applies), func(f finding) bool { return f.blocks && f.Error == "" })
	printFinding := func(f finding) { f.print(c) }
	section(c, "Notes that apply", others, printFinding)
	section(c, "Could not check", r.Unchecked, printFinding)
	section(c, "Decide for yourself", r.Manual, printFinding)
	c.Printf("\nBlockers: %d. Notes that apply: %d. Not checked: %d. To decide: %d. Not applicable: %d.\n",
		len(r.Blockers), len(others), len(r.Unchecked), len(r.Manual), len(r.NotApplicable))
}

func section[T any](c *cli.Console, title string, items []T, printItem func(T)) {
	if len(items) > 0 {
		c.Printf("\n%s:\n", title)
	}
	for _, item := range items {
		printItem(item)
	}
}

func (f finding) print(c *cli.Console) {
	c.Printf("- %s (%s): %s\n", f.When, strings.TrimSpace(f.Release+" "+f.Area), f.Text)
	for _, trigger := range f.Triggers {
		c.Printf("    found: %s\n", cli.Printable(trigger))
	}
	if f.Error != "" {
		c.Printf("    could not check: %s\n", cli.Printable(f.Error))
	}
}

func (r *report) describeMembers() string {
	var counts []string
	for _, version := range slices.SortedFunc(maps.Keys(r.Members), compareReleases) {
		counts = append(counts, fmt.Sprintf("%d on %s", r.Members[version], version))
	}
	if len(counts) == 0 {
		return "could not check"
	}
	return strings.Join(counts, ", ")
}

// compareReleases orders releases by number, and anything else, such as "Consul", as text.
func compareReleases(a, b string) int {
	switch {
	case a == b || !release.Valid(a) || !release.Valid(b):
		return strings.Compare(a, b)
	case release.AtLeast(a, b):
		return 1
	}
	return -1
}

func (r *report) describeServers() string {
	switch {
	case r.CanSpareServer == nil:
		return "could not check"
	case *r.CanSpareServer:
		return "yes"
	}
	return "no"
}

func (r *report) describeFiles() string {
	if r.Files == filesAccepted {
		return "the files are valid. Other agents' settings were not checked"
	}
	return fmt.Sprintf("files %s, so only the settings that the agent %q shows were checked", r.Files, r.Agent)
}
