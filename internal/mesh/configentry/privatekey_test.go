package configentry

import (
	"bytes"
	"strings"
	"testing"
)

func TestWithoutPrivateKey(t *testing.T) {
	stored, err := NewEntry(InlineCertificate, "shop", &Certificate{Certificate: "public", PrivateKey: "s3cret"})
	if err != nil {
		t.Fatal(err)
	}
	hidden := stored.WithoutPrivateKey()
	if strings.Contains(hidden.Text, "s3cret") || !strings.Contains(hidden.Text, "public") || !strings.Contains(stored.Text, "s3cret") {
		t.Errorf("%s has become %s", stored.Text, hidden.Text)
	}
	if malformed := (&Entry{Kind: InlineCertificate, Text: "s3cret"}).WithoutPrivateKey(); strings.Contains(malformed.Text, "s3cret") {
		t.Errorf("a malformed entry shows %s", malformed.Text)
	}
	if err := Check(hidden); err == nil || !strings.Contains(err.Error(), "mesh:write") {
		t.Errorf("writing the placeholder: got %v", err)
	}

	// A dry run of apply with a read-only token finds no difference.
	fromFile, _ := NormalJSON(stored)
	fromRead, err := NormalJSON(hidden)
	if err != nil || !bytes.Equal(fromFile, fromRead) {
		t.Errorf("%s differs from %s, %v", fromFile, fromRead, err)
	}
}
