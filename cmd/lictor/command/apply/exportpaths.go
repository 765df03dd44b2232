package apply

import (
	"iter"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"lictor/cmd/lictor/bulkkv"
)

// The limits of common file systems, in bytes. That of a path leaves room for the folder's own.
const (
	maxNameLength = 255
	maxPathLength = 900
)

// unusablePath says why apply would not find a file under this path, or why a checkout on another system could not have it.
// It returns "" for a usable path.
func unusablePath(file string) string {
	switch {
	case strings.ContainsRune(file, utf8.RuneError): // the agent's JSON has it in place of each invalid byte
		return "its name is not valid UTF-8"
	case !bulkkv.IsPlainName(file), strings.Contains(file, `\`):
		return "its name has an invisible character or a backslash"
	case len(file) > maxPathLength:
		return "its name is too long for a path"
	}
	for name := range strings.SplitSeq(file, "/") {
		switch {
		case isOddSegment(name):
			return "its name has an empty segment, . or .."
		case len(name) > maxNameLength:
			return "a segment of its name is too long for a file"
		case isIgnored(name):
			return "apply ignores files with such a name"
		}
	}
	if _, err := filepath.Localize(file); err != nil {
		return "this operating system does not allow its name for a file"
	}
	return ""
}

// isOddSegment reports whether cleaning a path or URL would remove the segment.
func isOddSegment(name string) bool { return name == "" || name == "." || name == ".." }

// parents yields the folders that lead to a file, the outermost first.
func parents(file string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := range len(file) {
			if file[i] == '/' && !yield(file[:i]) {
				return
			}
		}
	}
}

// dropCollisions leaves out the files that cannot exist together on a file system that ignores letter case.
func (x *export) dropCollisions() {
	paths := newPathSet(x.files)
	x.files = slices.DeleteFunc(x.files, func(file exportFile) bool {
		reason := paths.collision(file.path)
		if reason != "" {
			x.leftOut = append(x.leftOut, file.label+": "+reason)
		}
		return reason != ""
	})
}

// A pathSet indexes files and their folders by their paths in lower case.
type pathSet struct {
	files   map[string]int    // the number of spellings
	folders map[string]string // the spelling that has the most files
}

func newPathSet(files []exportFile) *pathSet {
	s := &pathSet{files: map[string]int{}, folders: map[string]string{}}
	sizes := map[string]int{} // by spelling
	for _, file := range files {
		s.files[strings.ToLower(file.path)]++
		for dir := range parents(file.path) {
			sizes[dir]++
			if lower := strings.ToLower(dir); sizes[dir] > sizes[s.folders[lower]] {
				s.folders[lower] = dir
			}
		}
	}
	return s
}

// collision says why a file of the set has to be left out, or returns "".
func (s *pathSet) collision(file string) string {
	switch lower := strings.ToLower(file); {
	case s.folders[lower] != "":
		return "it is also a folder"
	case s.files[lower] > 1:
		return "its name differs from another only in letter case"
	}
	for dir := range parents(file) {
		if s.folders[strings.ToLower(dir)] != dir {
			return "its folder differs from another only in letter case"
		}
	}
	return ""
}
