package textfile

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

func TestEncodings(t *testing.T) {
	const want = "aé😀\n"
	for name, raw := range map[string]string{
		"UTF-8":             want,
		"UTF-8, BOM, CRLF":  "\ufeffaé😀\r\n",
		"UTF-16LE with BOM": "\xff\xfea\x00\xe9\x00\x3d\xd8\x00\xde\r\x00\n\x00",
		"UTF-16BE with BOM": "\xfe\xff\x00a\x00\xe9\xd8\x3d\xde\x00\x00\n",
	} {
		if got, err := ReadAll(strings.NewReader(raw)); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
		}
		for _, r := range readers(raw) {
			if got, err := io.ReadAll(r); err != nil || string(LineFeeds(got)) != want {
				t.Errorf("%s as a stream: got %q, %v; want %q", name, got, err, want)
			}
		}
	}
}

// readers returns lenient and strict Readers to which raw arrives in various pieces.
func readers(raw string) (all []*Reader) {
	for _, split := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.HalfReader, iotest.DataErrReader} {
		all = append(all, &Reader{From: split(strings.NewReader(raw))}, &Reader{From: split(strings.NewReader(raw)), Strict: true})
	}
	return all
}

func TestMalformedStreams(t *testing.T) {
	for _, raw := range []string{"z\xfcrich", "\xfcber", "a\xff\xfeb\x00"} {
		for _, r := range readers(raw) {
			if got, err := io.ReadAll(r); (err != nil) != r.Strict || (err == nil && string(got) != raw) {
				t.Errorf("%q with Strict = %v: got %q, %v", raw, r.Strict, got, err)
			}
		}
	}
	for _, r := range readers("\xff\xfe\x3d\xd8a\x00") {
		if got, err := io.ReadAll(r); err == nil || len(got) > 0 {
			t.Errorf("unpaired surrogate: got %q, %v", got, err)
		}
	}
}

func TestTextWithoutAMarkIsNotCopied(t *testing.T) {
	raw, buffer := []byte(`{"Name": "zürich"}`), make([]byte, 64)
	from, r := new(bytes.Reader), new(Reader)
	allocations := testing.AllocsPerRun(10, func() {
		from.Reset(raw)
		*r = Reader{From: from, Strict: true}
		_, _ = r.Read(buffer)
		_, _ = ToUTF8(raw)
	})
	if allocations > 0 {
		t.Errorf("got %v allocations", allocations)
	}
}

func TestLineFeeds(t *testing.T) {
	for raw, want := range map[string]string{
		"a\rb\r\nc\r\r\nd":             "a\nb\nc\nd",
		"a = \"b\r\"\r":                "a = \"b\r\"\n",
		"a = \"\\\"#\r\"\r":            "a = \"\\\"#\r\"\n",
		"# 5\"\ra // \"\rb = \"\"":     "# 5\"\na // \"\nb = \"\"",
		"/* \"\r*/ # a\rb = \"\" /*\r": "/* \"\n*/ # a\nb = \"\" /*\n",
	} {
		if got := string(LineFeeds([]byte(raw))); got != want {
			t.Errorf("%q: got %q, want %q", raw, got, want)
		}
	}
}

func TestParseJSONRefusesLegacyEncoding(t *testing.T) {
	if err := ParseJSON([]byte("\"z\xfcrich\""), new(string)); !errors.Is(err, errNotUTF8) {
		t.Errorf("got %v", err)
	}
}

func TestErrorsNameFileAndCause(t *testing.T) {
	path := filepath.Join(t.TempDir(), "policy.hcl")
	if _, err := Read(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing file: %v", err)
	}
	for raw, cause := range map[string]string{
		"\xff\xfea\x00b":                             "not valid UTF-16",
		"\xff\xfe\x3d\xd8a\x00":                      "not valid UTF-16",
		"\xff\xfe\x00\x00a\x00\x00\x00b\x00\x00\x00": "UTF-32",
		"#\x00 \x00a\x00":                            "without a byte order mark",
		"\x00a\x00b":                                 "without a byte order mark",
	} {
		if err := os.WriteFile(path, []byte(raw), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Read(path); err == nil || !strings.Contains(err.Error(), cause) || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: got %v", cause, err)
		}
	}
}

func TestMetadataOfAPreparedQueryKeepsBothSpellings(t *testing.T) {
	const query = `{"Service": {"NodeMeta": {"a_b": "1", "ab": "2"}, "ServiceMeta": {"env": "1", "Env": "2"}}}`
	if err := CheckRepeatedKeys([]byte(query)); err != nil {
		t.Error(err)
	}
}
