package snapshot

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"os"
)

// A ScratchFile holds a snapshot while it is verified and restored. The file is unlinked, and encrypted with AES-CTR under a key
// that exists in memory only, so a restore leaves no plaintext on disk. Overwriting reuses the key stream: do not overwrite secrets.
type ScratchFile struct {
	file   *os.File
	block  cipher.Block
	stream cipher.Stream // at the file's offset
}

// NewScratchFile creates a file in dir, or in the system's temporary directory if dir is empty. Close frees its space.
func NewScratchFile(dir string) (*ScratchFile, error) {
	key := make([]byte, 32)
	rand.Read(key)
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	file, err := createUnlinked(dir)
	if err != nil {
		return nil, err
	}
	f := &ScratchFile{file: file, block: block}
	f.seekStream(0)
	return f, nil
}

func (f *ScratchFile) seekStream(offset int64) {
	counter := binary.BigEndian.AppendUint64(make([]byte, 8), uint64(offset/aes.BlockSize))
	f.stream = cipher.NewCTR(f.block, counter)
	skip := make([]byte, offset%aes.BlockSize)
	f.stream.XORKeyStream(skip, skip)
}

// Read implements io.Reader.
func (f *ScratchFile) Read(p []byte) (int, error) {
	return cipher.StreamReader{S: f.stream, R: f.file}.Read(p)
}

// Write implements io.Writer. After an error the file must be discarded.
func (f *ScratchFile) Write(p []byte) (int, error) {
	return cipher.StreamWriter{S: f.stream, W: f.file}.Write(p)
}

// Seek implements io.Seeker.
func (f *ScratchFile) Seek(offset int64, whence int) (int64, error) {
	at, err := f.file.Seek(offset, whence)
	if err == nil {
		f.seekStream(at)
	}
	return at, err
}

// Close implements io.Closer.
func (f *ScratchFile) Close() error { return f.file.Close() }
