package apply

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// refuseMissingSubmodules guards against a clone without its submodules, which has an empty folder for each.
func (p *plan) refuseMissingSubmodules(f *folder) error {
	changes := p.changes()
	for _, dir := range f.emptyDirs {
		if !hasSubmodules(filepath.Join(f.dir, dir)) {
			continue
		}
		for _, c := range changes {
			if c.Action == actionDelete && couldDefine(dir, c) {
				return fmt.Errorf("%s is empty, like a git submodule that is not checked out, and the run would delete %s. "+
					"Fetch the submodule, or remove the empty folder.", f.shown(dir), c.label())
			}
		}
	}
	return nil
}

// couldDefine reports whether a file below dir could define the object of a change.
func couldDefine(dir string, c *change) bool {
	switch top, prefix, _ := strings.Cut(dir+"/", "/"); top {
	case keysDir, valuesDir:
		return c.Type == typeKey && strings.HasPrefix(c.Name, prefix)
	case policiesDir:
		return c.Type == typePolicy
	case entriesDir:
		return c.Type == typeEntry
	}
	return false
}

// hasSubmodules reports whether dir is in a git repository that has submodules. It assumes so if dir cannot be resolved.
func hasSubmodules(dir string) bool {
	dir, err := filepath.Abs(dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		return true
	}
	has := func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	}
	for !has(".gitmodules") {
		if has(".git") || dir == filepath.Dir(dir) {
			return false
		}
		dir = filepath.Dir(dir)
	}
	return true
}
