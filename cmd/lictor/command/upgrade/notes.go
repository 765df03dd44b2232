package upgrade

// When to act on a note.
const (
	before = "Before"
	during = "During"
	after  = "After"
)

// lastWithMixedLimits is the last release whose changelog entry lists limits while agents run the release before it.
const lastWithMixedLimits = "0.4.0"

// A note is one step that an upgrade may need.
type note struct {
	id   string // stable, for scripts that read -format=json
	when string
	// applies is nil if no data can decide. The command then prints only the first sentence of text, which must say whom it concerns.
	applies predicate
	text    string // Markdown, with links from the repository's root
}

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
		{"0.1.0", "0.2.0", notesOf020()},
		{"0.2.0", "0.3.0", notesOf030()},
		{"0.3.0", "0.4.0", notesOf040()},
		{"0.4.0", "0.5.0", notesOf050()},
		{"0.5.0", "0.6.0", nil},
		{"0.6.0", "0.7.0", nil},
		{"0.7.0", "0.7.1", notesOf071()},
		{"0.7.1", "0.7.2", notesOf072()},
		{"0.7.2", "0.8.0", notesOf080()},
		{"0.8.0", "0.9.0", notesOf090()},
		{"0.9.0", "0.10.0", notesOf0100()},
		{"0.10.0", "0.11.0", nil},
		{"0.11.0", "0.12.0", notesOf0120()},
	}
}
