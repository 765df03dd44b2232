package apply

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
)

const (
	// maxFileSize is far above what servers accept. It keeps a misplaced archive from filling the memory.
	maxFileSize = 64 << 20
	// maxVisits limits the files and folders of a walk, which links can multiply.
	maxVisits = 2_000_000
)

var errTooManyFiles = fmt.Errorf("more than %d files and folders: split the folder", maxVisits)

// isIgnored reports whether a file or folder is hidden, or is an editor's backup.
func isIgnored(name string) bool {
	return strings.HasPrefix(name, ".") || strings.HasSuffix(name, "~") || (strings.HasPrefix(name, "#") && strings.HasSuffix(name, "#"))
}

// A walker visits the files below a root in the order of their names. It follows the links that stay inside the root.
// Paths have slashes, and are relative to the root.
type walker struct {
	root *os.Root
	// enter returns an error for a folder that must not exist.
	enter func(dir string) error
	// visit takes a file. It calls read only if it needs the content.
	visit func(file string, read func() ([]byte, error)) error
	// fault takes each error, after which the walk continues.
	fault func(name string, err error)

	visits int
}

// walk visits the files below dir. ancestors are the folders that lead to it.
func (w *walker) walk(dir string, ancestors []fs.FileInfo) error {
	sub, err := w.root.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer sub.Close()
	info, err := sub.Stat(".")
	if err != nil {
		return err
	}
	if slices.ContainsFunc(ancestors, func(a fs.FileInfo) bool { return os.SameFile(a, info) }) {
		return errors.New("the link forms a loop")
	}
	children, err := fs.ReadDir(sub.FS(), ".")
	if err != nil {
		return err
	}
	ancestors = append(ancestors, info)
	for _, child := range children {
		if isIgnored(child.Name()) {
			continue
		}
		name := path.Join(dir, child.Name())
		err := w.child(sub, name, child.Type(), ancestors)
		if errors.Is(err, errTooManyFiles) {
			return err
		}
		if err != nil {
			w.fault(name, err)
		}
	}
	return nil
}

// child visits a file or folder in parent.
func (w *walker) child(parent *os.Root, name string, mode fs.FileMode, ancestors []fs.FileInfo) error {
	w.visits++
	if w.visits > maxVisits {
		return errTooManyFiles
	}
	read := func() ([]byte, error) { return readFile(parent, path.Base(name)) } // saves a system call for each ancestor
	if mode&fs.ModeSymlink != 0 {
		target, err := w.root.Stat(name)
		if err != nil {
			return fmt.Errorf("a link must be relative and lead to a file or folder inside the applied folder: %w", withoutPath(err))
		}
		mode = target.Mode()
		read = func() ([]byte, error) { return readFile(w.root, name) }
	}
	switch {
	case mode.IsRegular():
		return w.visit(name, read)
	case !mode.IsDir():
		return errors.New("not a regular file")
	}
	if err := w.enter(name); err != nil {
		return err
	}
	return w.walk(name, ancestors)
}

func readFile(root *os.Root, name string) ([]byte, error) {
	file, err := root.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, maxFileSize+1))
	if len(content) > maxFileSize {
		return nil, fmt.Errorf("larger than %d MiB", maxFileSize>>20)
	}
	return content, err
}

// withoutPath returns the cause of a file system error, for a message that already names the file.
func withoutPath(err error) error {
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		return failed.Err
	}
	return err
}
