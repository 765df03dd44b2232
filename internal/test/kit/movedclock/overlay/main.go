// Command overlay writes the changes to Go's library that package movedclock needs into a directory.
//
//	overlay GOROOT DIR
//	go build -overlay DIR/overlay.json
//
// The files depend only on the Go version, so all checkouts share the build cache. It fails if the library has changed where it edits.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: overlay GOROOT DIR")
		os.Exit(2)
	}
	if err := write(filepath.Join(os.Args[1], "src"), os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "write the overlay of Go's library:", err)
		os.Exit(1)
	}
}

func write(library, dir string) error {
	files, err := changedFiles(library)
	if err != nil {
		return err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	replace := map[string]string{}
	for name, text := range files {
		path := filepath.Join(dir, strings.ReplaceAll(name, "/", "-")+".txt") // with ".go", the directory would be a package of this module
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
		replace[filepath.Join(library, name)] = path
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "overlay.json"), list, 0o644)
}

// changedFiles returns the text of each new or edited file, by its name in the library.
func changedFiles(library string) (map[string]string, error) {
	files := additions()
	for _, e := range edits() {
		text, err := os.ReadFile(filepath.Join(library, e.file))
		if err != nil {
			return nil, err
		}
		if n := strings.Count(string(text), e.old); n != 1 {
			return nil, fmt.Errorf("%s has %q %d times instead of once: adapt the edit to this Go version", e.file, e.old, n)
		}
		files[e.file] = strings.Replace(string(text), e.old, e.new, 1)
	}
	return files, nil
}
