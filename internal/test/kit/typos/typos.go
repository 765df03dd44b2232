// Package typos tests that a reader of JSON or HCL never misreads a file with a typing error.
package typos

import (
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Check requires that each variant of clean reads as clean does, or is refused with a line number that is not before the first
// change. clean must have several lines, and no comments or heredocs.
func Check[T any](t *testing.T, clean string, read func(text string) (T, error)) {
	t.Helper()
	want, err := read(clean)
	if err != nil {
		t.Fatalf("the clean file is refused: %v\n%s", err, clean)
	}
	position := regexp.MustCompile(`line (\d+)|(\d+):\d+: `)
	for _, text := range variants(clean) {
		got, err := read(text)
		if err == nil {
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("misread:\n%s\n got %+v\nwant %+v", text, got, want)
			}
			continue
		}
		line := 0
		for _, m := range position.FindAllStringSubmatch(err.Error(), -1) { // the last one is the innermost
			line, _ = strconv.Atoi(strings.Join(m[1:], ""))
		}
		if strings.Contains(strings.TrimSpace(text), "\n") && line < lastUnchangedLine(clean, text) {
			t.Fatalf("refused without the right line: %v\n%s", err, text)
		}
	}
}

func lastUnchangedLine(clean, text string) int {
	n := 0
	for n < min(len(clean), len(text)) && clean[n] == text[n] {
		n++
	}
	return 1 + strings.Count(strings.TrimSpace(text[:n]), "\n")
}

// variants returns every single punctuation error and detectable truncation, and seeded combinations of commas and comments.
func variants(clean string) []string {
	tokens := regexp.MustCompile(`\s*(?:"(?:[^"\\]|\\.)*"|[\w.-]+|\S)`).FindAllString(clean, -1)
	extras := []string{",", ",,", " // it's {a \"note\",\n", " # note]\n", " /* note,\n} */ ", "\r\n"}
	var all []string
	depth := 0
	for i, token := range tokens {
		before, after := strings.Join(tokens[:i], ""), strings.Join(tokens[i+1:], "")
		for _, extra := range append([]string{"}", "]", ";"}, extras...) {
			all = append(all, before+token+extra+after)
		}
		bare := strings.TrimSpace(token)
		switch bare {
		case "{", "[":
			depth++
		case "}", "]":
			depth--
			all = append(all, before+strings.NewReplacer("}", "]", "]", "}").Replace(token)+after)
		}
		if strings.Contains("{}[],:=", bare) && i > 0 {
			all = append(all, before+strings.TrimSuffix(token, bare)+" "+after)
		}
		if depth > 0 || bare == "=" {
			all = append(all, before+token)
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		changed := slices.Clone(tokens)
		for range 3 {
			changed[random.IntN(len(changed))] += extras[random.IntN(len(extras))]
		}
		all = append(all, strings.Join(changed, ""))
	}
	return all
}
