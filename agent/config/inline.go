package config

import (
	"path/filepath"
	"slices"
)

// An InlineFile is JSON that is read as if it were a file in a configuration directory.
type InlineFile struct {
	Name string // identifies the source in errors
	Path string // replaces any file at this path; its directory must be in Options.Paths
	JSON string
}

// addTo adds the inline file to the sorted files of dir, if it belongs there.
func (f *InlineFile) addTo(dir string, files []string) []string {
	if f == nil || filepath.Dir(f.Path) != dir {
		return files
	}
	if i, found := slices.BinarySearch(files, f.Path); !found {
		return slices.Insert(files, i, f.Path)
	}
	return files
}
