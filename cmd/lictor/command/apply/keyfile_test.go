package apply

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"

	"lictor/kv"
)

func fileWith(content []byte) *keyFile { return &keyFile{value: valueOf(content), content: content} }

// asUTF16 returns text as Windows PowerShell 5.1 saves it.
func asUTF16(text string) string {
	encoded, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text) // the tests' texts are valid
	return encoded
}

// editors returns a text with LF line ends as different editors and systems save it.
func editors(text string) map[string]string {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string]string{
		"Unix": text, "no final newline": strings.TrimSuffix(text, "\n"), "Windows": crlf,
		"Notepad": "\ufeff" + strings.TrimSuffix(crlf, "\r\n"), "PowerShell -Encoding utf8": "\ufeff" + crlf, "PowerShell": asUTF16(crlf),
	}
}

// randomText joins up to maxPieces of the pieces.
func randomText(random *rand.Rand, maxPieces int, pieces ...string) string {
	var text strings.Builder
	for range random.IntN(maxPieces + 1) {
		text.WriteString(pieces[random.IntN(len(pieces))])
	}
	return text.String()
}

// randomValue returns bytes that are dense in line ends and byte order marks.
func randomValue(random *rand.Rand) []byte {
	return []byte(randomText(random, 5, "a", " ", "\t", "\u00e9", "\n", "\n", "\r\n", "\r", "\x00", "\xe9", "\ufeff", "\xff\xfe", "\xfe\xff", "a\x00", "\n\x00"))
}

func TestValueOfANewKey(t *testing.T) {
	for content, want := range map[string]string{
		"9s\n": "9s", "9s\r\n": "9s", " a\tb \n": " a\tb ", "\n": "", "job\n\n": "job\n", "\ufeff9s": "9s", asUTF16("8\r\n"): "8",
	} {
		if got := valueOf([]byte(content)); string(got) != want {
			t.Errorf("%q gives %q, want %q", content, got, want)
		}
	}
	for _, exact := range []string{"a\nb\n", "\na\n", "\ufeff{\r\n}\r\n", "\x01a\n", "\x81\n", "a\r\r\n", asUTF16("8"), asUTF16("a\r\nb\r\n")} {
		if got := valueOf([]byte(exact)); string(got) != exact {
			t.Errorf("%q gives %q", exact, got)
		}
	}
}

func TestKeyKeepsItsLineEnd(t *testing.T) {
	for _, c := range []struct{ stored, content, want, warning string }{
		{"5s", "9s\n", "9s", ""},
		{"5s\n", "5s\n", "5s\n", "keep their final newline"},
		{"5s\n", "9s\r\n", "9s\n", "keep their final newline"},
		{"a\nb\n", "9s\n", "9s\n", "keep their final newline"},
		{"5s\n", "9s\n\n", "9s\n", ""},
		{"5s", "9s\n\n", "9s\n", "get a final newline"},
		{"5s", "9s\n \n", "9s\n \n", "get a final newline"},
		{"5s", "a\nb\n", "a\nb\n", ""},
		{"5s\n", "9s", "9s", ""},
		{"a\nb\n", "a\r\nb\r\n", "a\r\nb\r\n", "change only line ends"},
		{"a\nb\n", "\ufeffa\nc\n", "\ufeffa\nc\n", "byte order mark"},
		{"\ufeffa\nb\n", "\ufeffa\nc\n", "\ufeffa\nc\n", ""},
	} {
		f, old := mustLoad(t, map[string]string{"kv/a": c.content}), &kv.Entry{Value: []byte(c.stored)}
		p, got := new(plan), c.stored
		if update := keyChange("a", old, f.keys["a"]); update != nil {
			p.keys, got = []*change{update}, string(update.op.Value)
		}
		p.warnOfKeptLineEnds(f, map[string]*kv.Entry{"a": old})
		p.warnOfKeys(map[string]*kv.Entry{"a": old})
		warnings := strings.Join(p.warnings, "\n")
		if got != c.want || !strings.Contains(warnings, c.warning) || (c.warning == "") != (warnings == "") {
			t.Errorf("%q over %q gives %q with the warnings %q, want %q and %q", c.content, c.stored, got, warnings, c.want, c.warning)
		}
	}
}

func TestEveryEditorGivesTheSameValue(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 2000 {
		line := randomText(random, 6, "a", "9", " ", "\t", "#", "\u00e9", "\u4e0a", "\U0001F600")
		for editor, content := range editors(line + "\n") {
			file := fileWith([]byte(content))
			if updated := file.valueOver([]byte("old")); string(file.value) != line || string(updated) != line {
				t.Fatalf("%s: %q gives a new key %q, and an old one %q", editor, content, file.value, updated)
			}
		}
	}
}

// Release 0.13.0 exported the exact bytes of each value.
func TestFileWithTheStoredBytesIsNoChange(t *testing.T) {
	random := rand.New(rand.NewPCG(2, 0))
	for range 20_000 {
		value := randomValue(random)
		if c := keyChange("a", &kv.Entry{Value: value}, fileWith(value)); c != nil {
			t.Fatalf("%q becomes %q", value, c.op.Value)
		}
	}
}

func TestSecondRunChangesNoValue(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 0))
	for range 20_000 {
		file := fileWith(randomValue(random))
		for _, written := range [][]byte{file.value, file.valueOver(randomValue(random))} {
			if again := file.valueOver(written); !bytes.Equal(again, written) {
				t.Fatalf("%q gives %q, and then %q", file.content, written, again)
			}
		}
	}
}

func TestExportIsAnExactCopy(t *testing.T) {
	random := rand.New(rand.NewPCG(4, 0))
	for range 20_000 {
		value, x := randomValue(random), new(export)
		x.addKey(&kv.Entry{Key: "a", Value: value})
		if len(x.leftOut) == 1 && hasByteOrderMark(value) && !utf8.Valid(value) { // UTF-16
			continue
		}
		if len(x.files) != 1 {
			t.Fatalf("%q is left out: %q", value, x.leftOut)
		}
		file := fileWith(x.files[0].content)
		if !bytes.Equal(file.value, value) || !bytes.Equal(file.valueOver(value), value) {
			t.Fatalf("%q is exported as %q, which gives %q, or %q where it exists", value, file.content, file.value, file.valueOver(value))
		}
	}
}
