package atrest

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"lictor/internal/sys/atomicfile"
)

// A small file is one record, or plaintext. Its location is its name and its directory's name.

func fileLocation(path string) []byte {
	return []byte("file " + filepath.Base(filepath.Dir(path)) + "/" + filepath.Base(path))
}

// Seal encrypts text for storage at path.
func (r *Ring) Seal(path string, text []byte) []byte {
	return r.Keys().Seal(nil, text, fileLocation(path))
}

// ReadFile reads a file, plaintext or not.
func (r *Ring) ReadFile(path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := r.Keys().Open(content, fileLocation(path))
	if err != nil {
		return nil, fmt.Errorf("%s cannot be read: %w", path, err)
	}
	return text, nil
}

// KeyOfFile returns the ID of a file's encryption key; ok is false for plaintext.
func KeyOfFile(path string) (id ID, ok bool, err error) {
	file, err := os.Open(path)
	if err != nil {
		return id, false, err
	}
	defer file.Close()
	head := make([]byte, recordHead)
	n, err := io.ReadFull(file, head)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return id, false, err
	}
	id, ok = KeyOf(head[:n])
	return id, ok, nil
}

// Reseal rewrites a file unless it already matches the current encryption setting and key. The caller must exclude other writers.
func (r *Ring) Reseal(path string) error {
	id, sealed, err := KeyOfFile(path)
	if err != nil {
		return err
	}
	if with, keyed := r.Keys().Writes(); sealed == keyed && id == with {
		return nil
	}
	text, err := r.ReadFile(path)
	if err != nil {
		return err
	}
	return atomicfile.Replace(path, r.Seal(path, text), 0o600)
}
