package vault

import (
	"fmt"
	"io"
	"io/fs"
	"os"

	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/textfile"
)

// maxFileSize limits a credential, key or certificate file.
const maxFileSize = 1 << 20

// NewFileRunner returns a value for Options.Files. It gives up before a request does, so that the error names the file.
func NewFileRunner() *abandon.Runner { return &abandon.Runner{Timeout: requestTimeout * 4 / 5, Max: 8} }

// ReadFile reads a regular text file of at most 1 MiB. It refuses pipes and devices, which could block forever.
func ReadFile(path string) ([]byte, error) { return readRegular(path, os.Stat, os.Open) }

// ReadFileIn is like ReadFile for a file inside root.
func ReadFileIn(root *os.Root, name string) ([]byte, error) {
	return readRegular(name, root.Stat, root.Open)
}

func readRegular(name string, stat func(string) (fs.FileInfo, error), open func(string) (*os.File, error)) ([]byte, error) {
	info, err := stat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxFileSize {
		return nil, fmt.Errorf("%s is not a regular file of at most %d bytes", name, maxFileSize)
	}
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := textfile.ReadAll(io.LimitReader(f, maxFileSize))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return text, nil
}
