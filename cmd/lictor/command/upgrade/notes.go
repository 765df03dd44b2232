package upgrade

// When to act on a note.
const (
	before = "Before"
	during = "During"
	after  = "After"
)

// A note is one step that an upgrade may need.
type note struct {
	id   string // stable, for scripts that read -format=json
	when string
	// applies is nil if no data can decide. The command then prints only the first sentence of text, which must say whom it concerns.
	applies predicate
	text    string // Markdown, with links from the repository's root
}

// A predicate describes the settings and objects that make a note apply. An error means that there may be others.
type predicate func(*cluster) (triggers []string, err error)

// An area groups the notes of one feature.
type area struct {
	title string
	notes []note
}

// A step is the upgrade from one release to the next.
type step struct {
	from, to string
	areas    []area
}

// steps lists all notes, oldest release first. After a change, run: go test ./cmd/lictor/command/upgrade -run TestChangelog -update
func steps() []step {
	return []step{
		{"0.12.0", "0.13.0", nil},
	}
}
