// Package manual runs the commands of a page of the manual as written, and compares their output with the output that the page shows.
// The suites guides and production use it.
//
// # Code blocks
//
//   - An sh block runs as a whole. Each of its commands must succeed, and its output is ignored.
//   - In a console block, "$ " starts a command, which continues over a here-document and over lines that are indented by two spaces
//     or more. The lines up to the next command are its standard output and standard error.
//     A command that shows no output must print nothing and succeed.
//   - Any other block whose first line is a comment with a relative file name, such as "# web.hcl", is saved as that file.
//
// A console command that only reads (see readCommand) is repeated until its output matches, because checks and anti-entropy
// take time. No other command is ever repeated.
//
// # Directives
//
// A directive is an HTML comment on a line of its own. The first three apply to the next code block.
//
//	<!-- test: skip REASON -->               Do not run the block.
//	<!-- test: terminal until CONDITION -->  Run the block in the background, as in another terminal, and wait for the condition.
//	                                         The output that a console block shows is compared at the end of the page.
//	<!-- test: on HOST... -->                Run the block on each host in turn, in a new shell. The page shows the first host's output.
//	                                         A file that the block saves may have an absolute path.
//	<!-- test: copy FILE to HOST... -->      Copy a file, as the text tells the reader to. FILE is a pattern, or HOST:PATTERN.
//	<!-- test: wait until CONDITION -->      Wait here, as a reader would.
//	<!-- test: run -->                       Test this page, although it is not a guide and needs no other directive.
//
// The suite defines the names of the hosts: see Shell.Hosts.
//
// A condition is a shell command that changes nothing. It is repeated until it succeeds. The predefined function
// "printed TEXT" succeeds once the latest terminal has printed the text.
//
// # Comparison
//
// The amount of white space within a line does not matter, and neither do empty lines. UUIDs, hexadecimal IDs of 16 or more digits,
// timestamps, fractional durations and Raft indexes match any value of the same kind. An index is a number after the word "index"
// or "revision", in a table column with one of those headings, or after the @ in the header of a diff. A LockIndex is compared.
// In the page, "..." stands for any text within a line, or for any number of lines if it is alone on its line.
package manual

// ProductionPages returns the pages that need the hosts of a production cluster. The production suite runs them,
// and the guides suite leaves them out.
func ProductionPages() []string {
	return []string{
		"docs/operations/production.md",
		"docs/operations/plain-cluster.md",
		"docs/operations/own-files.md",
		"docs/operations/migrating-enrollment.md",
		"docs/operations/servers.md",
		"docs/operations/rotation.md",
		"docs/operations/upgrade.md",
		"docs/operations/backup.md",
		"docs/operations/security.md",
		"docs/operations/cluster-directory.md",
	}
}
