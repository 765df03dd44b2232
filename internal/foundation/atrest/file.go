package atrest

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"lictor/internal/foundation/sys/atomicfile"
)

// fileLocation returns the location that binds a file, stored as one record, to its own name and its directory's name.
func fileLocation(path string) []byte {
	return []byte("file " + filepath.Base(filepath.Dir(path)) + "/" + filepath.Base(path))
}

// Encrypt returns the content to store at path, which is plaintext itself if encryption is off.
func (r *Keyring) Encrypt(path string, plaintext []byte) []byte {
	return r.Keys().Encrypt(nil, plaintext, fileLocation(path))
}

// ReadFile reads a file and decrypts it if it is encrypted.
func (r *Keyring) ReadFile(path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	plaintext, err := r.Keys().Decrypt(content, fileLocation(path))
	if err != nil {
		return nil, fmt.Errorf("%s cannot be read: %w", path, err)
	}
	return plaintext, nil
}

// KeyOfFile returns the ID of a file's encryption key; ok is false for plaintext.
func KeyOfFile(path string) (id ID, ok bool, err error) {
	file, err := os.Open(path)
	if err != nil {
		return id, false, err
	}
	defer file.Close()
	header := make([]byte, recordHeaderSize)
	n, err := io.ReadFull(file, header)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return id, false, err
	}
	id, ok = KeyOf(header[:n])
	return id, ok, nil
}

// Reencrypt rewrites a file unless it already matches the current encryption setting and key. The caller must exclude other
// writers.
func (r *Keyring) Reencrypt(path string) error {
	id, encrypted, err := KeyOfFile(path)
	if err != nil {
		return err
	}
	if primary, enabled := r.Keys().PrimaryID(); encrypted == enabled && id == primary {
		return nil
	}
	plaintext, err := r.ReadFile(path)
	if err != nil {
		return err
	}
	return atomicfile.Replace(path, r.Encrypt(path, plaintext), 0o600)
}
