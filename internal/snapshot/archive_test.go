package snapshot

import (
	"bytes"
	"io"
	"testing"
)

func FuzzReadArchive(f *testing.F) {
	var whole bytes.Buffer
	meta := Meta{ID: "1", Index: 7, Term: 2, Size: 5}
	if err := Write(&whole, meta, meta.Size, bytes.NewReader([]byte("state"))); err != nil {
		f.Fatal(err)
	}
	f.Add(whole.Bytes())
	f.Add(whole.Bytes()[:whole.Len()/2])
	f.Add([]byte{})
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, archive []byte) {
		a, err := Stage(bytes.NewReader(archive), dir)
		if err != nil {
			return
		}
		defer a.Close()
		if _, err := io.Copy(io.Discard, a.State); err != nil {
			t.Error(err)
		}
	})
}
