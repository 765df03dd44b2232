package snapshot

import (
	"bytes"
	"io"
	"testing"
	"testing/iotest"
)

func TestScratchFile(t *testing.T) {
	const plaintext = "a secret value in a snapshot."
	f, err := NewScratchFile(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	want := bytes.Repeat([]byte(plaintext), 171)
	if _, err := f.Write(want); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		t.Fatal(err)
	}
	if err := iotest.TestReader(f, want); err != nil {
		t.Error(err)
	}
	raw := make([]byte, len(want))
	if _, err := f.file.ReadAt(raw, 0); err != nil || bytes.Contains(raw, []byte(plaintext)) {
		t.Errorf("the file is not encrypted: %v", err)
	}
}
