package atrest

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// randomKeys returns n random keys.
func randomKeys(t testing.TB, n int) *Keys {
	t.Helper()
	var text []byte
	for range n {
		secret := make([]byte, KeySize)
		rand.Read(secret)
		text = append(base64.StdEncoding.AppendEncode(text, secret), '\n')
	}
	path := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	keys, err := Load(path, false)
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func TestParseKeyFile(t *testing.T) {
	good := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{7}, KeySize))
	other := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{8}, KeySize))
	for _, c := range []struct{ text, err string }{
		{good, ""},
		{"# made today\n\n  " + good + " \r\n" + other + "\n", ""},
		{"", "has no key"},
		{"# none\n", "has no key"},
		{good + "\n" + good, "line 2 duplicates key"},
		{"\nsecret", "line 2 is not a key of 32 bytes in base64"},
		{base64.StdEncoding.EncodeToString(make([]byte, 16)), "line 1 is not a key of 32 bytes in base64"},
		{strings.Repeat("#", maxFileSize+1), "has more than"},
	} {
		list, err := parse([]byte(c.text))
		if c.err == "" && err != nil || c.err != "" && (err == nil || !strings.Contains(err.Error(), c.err)) {
			t.Errorf("%.20q: %d keys, %v", c.text, len(list), err)
		}
		if err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("error leaks the key: %v", err)
		}
	}
}

func TestRecords(t *testing.T) {
	old, both := randomKeys(t, 1), randomKeys(t, 1)
	both.keys = append(both.keys, old.keys...)
	for _, text := range []string{"", "a", strings.Repeat("long", 10000)} {
		encrypted := old.Encrypt(nil, []byte(text), []byte("here"))
		if len(text) > 8 && bytes.Contains(encrypted, []byte(text)) || len(encrypted) != len(text)+Overhead {
			t.Fatal("record is not encrypted")
		}
		if id, ok := KeyOf(encrypted); !ok || id != old.IDs()[0] {
			t.Error("KeyOf did not return the key ID")
		}
		for _, keys := range []*Keys{old, both} {
			if got, err := keys.Decrypt(encrypted, []byte("here")); err != nil || string(got) != text {
				t.Errorf("%q, %v", got, err)
			}
		}
		if _, err := old.Decrypt(encrypted, []byte("there")); !errors.Is(err, ErrCorrupt) {
			t.Errorf("wrong location: got %v, want ErrCorrupt", err)
		}
		for _, keys := range []*Keys{nil, randomKeys(t, 2)} {
			var missing *MissingKey
			if _, err := keys.Decrypt(encrypted, []byte("here")); !errors.As(err, &missing) || missing.ID != old.IDs()[0] || missing.File != keys.Path() {
				t.Errorf("without the key: %v", err)
			}
		}
		for i := range min(len(encrypted), 200) {
			corrupt := bytes.Clone(encrypted)
			corrupt[i] ^= 1
			if got, err := old.Decrypt(corrupt, []byte("here")); i > 2 && err == nil {
				t.Fatalf("record decrypted with byte %d modified: %q", i, got)
			}
			if _, err := old.Decrypt(encrypted[:i], []byte("here")); i > 2 && err == nil {
				t.Fatalf("record decrypted when truncated to %d bytes", i)
			}
		}
		if again := old.Encrypt(nil, []byte(text), []byte("here")); bytes.Equal(again, encrypted) {
			t.Error("a nonce repeats")
		}
	}
	if got := (*Keys)(nil).Encrypt(nil, []byte("text"), nil); string(got) != "text" {
		t.Errorf("%q", got)
	}
}

func encryptStream(t testing.TB, keys *Keys, text []byte) []byte {
	t.Helper()
	var b bytes.Buffer
	w, err := keys.NewWriter(&b, []byte("here"))
	if err != nil {
		t.Fatal(err)
	}
	for at := 0; at < len(text); at += 50000 {
		if _, err := w.Write(text[at:min(at+50000, len(text))]); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
	}
	return b.Bytes()
}

func decryptStream(keys *Keys, encrypted []byte, location string) ([]byte, error) {
	r, err := keys.NewReader(bytes.NewReader(encrypted), []byte(location))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

func TestStreams(t *testing.T) {
	keys := randomKeys(t, 2)
	for _, size := range []int{0, 1, chunkSize - 1, chunkSize, chunkSize + 1, 2 * chunkSize, 3*chunkSize + 5} {
		text := bytes.Repeat([]byte("abcdefg"), size/7+1)[:size]
		encrypted := encryptStream(t, keys, text)
		if got := PlainSize(int64(len(encrypted))); got != int64(size) {
			t.Errorf("plaintext has %d bytes, but PlainSize = %d", size, got)
		}
		if got, err := decryptStream(keys, encrypted, "here"); err != nil || !bytes.Equal(got, text) {
			t.Errorf("%d bytes: %d, %v", size, len(got), err)
		}
		if _, err := decryptStream(keys, encrypted, "there"); !errors.Is(err, ErrCorrupt) {
			t.Errorf("wrong location: got %v, want ErrCorrupt", err)
		}
		var missing *MissingKey
		if _, err := decryptStream(randomKeys(t, 1), encrypted, "here"); !errors.As(err, &missing) {
			t.Errorf("without the key: %v", err)
		}
		for _, end := range []int{1, 10, streamHeaderSize, streamHeaderSize + 20, streamHeaderSize + encryptedChunkSize, streamHeaderSize + 2*encryptedChunkSize, len(encrypted) - 1} {
			if end >= len(encrypted) {
				continue
			}
			if _, err := decryptStream(keys, encrypted[:end], "here"); !errors.Is(err, ErrCorrupt) {
				t.Errorf("%d bytes of %d: %v", end, len(encrypted), err)
			}
		}
		if _, err := decryptStream(keys, append(bytes.Clone(encrypted), 0), "here"); !errors.Is(err, ErrCorrupt) {
			t.Errorf("with a trailing byte: %v", err)
		}
	}
	encrypted := encryptStream(t, keys, make([]byte, 3*chunkSize))
	swapped := bytes.Clone(encrypted)
	copy(swapped[streamHeaderSize:], encrypted[streamHeaderSize+encryptedChunkSize:][:encryptedChunkSize])
	copy(swapped[streamHeaderSize+encryptedChunkSize:], encrypted[streamHeaderSize:][:encryptedChunkSize])
	if _, err := decryptStream(keys, swapped, "here"); !errors.Is(err, ErrCorrupt) {
		t.Errorf("with two chunks swapped: %v", err)
	}
	if got, err := decryptStream(nil, []byte("plain"), "here"); err != nil || string(got) != "plain" {
		t.Errorf("%q, %v", got, err)
	}
}

func FuzzOpen(f *testing.F) {
	keys := randomKeys(f, 1)
	f.Add(keys.Encrypt(nil, []byte("text"), []byte("here")))
	f.Add(encryptStream(f, keys, []byte("text")))
	f.Add([]byte(recordMagic))
	f.Add([]byte(streamMagic))
	f.Fuzz(func(t *testing.T, b []byte) {
		if text, err := keys.Decrypt(b, []byte("there")); err == nil && IsEncrypted(b) {
			t.Errorf("%q decrypted at the wrong location: %q", b, text)
		}
		if text, err := decryptStream(keys, b, "there"); err == nil && len(b) > 0 && b[0] == streamMagic[0] {
			t.Errorf("%q decrypted at the wrong location: %q", b, text)
		}
		_, _ = parse(b)
	})
}

func BenchmarkEncrypt(b *testing.B) {
	keys, text := randomKeys(b, 1), make([]byte, 256)
	for b.Loop() {
		keys.Encrypt(nil, text, text[:16])
	}
}
