package inputlimit

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"regexp/syntax"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

func nested(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }

func list(element string, n int) string {
	return "[ " + strings.Repeat(element+", ", n-1) + element + "]"
}

func TestJSONLimits(t *testing.T) {
	for name, c := range map[string]struct {
		text string
		want error
	}{
		"deepest":            {nested(MaxDepth), nil},
		"too deep":           {nested(MaxDepth + 1), errTooDeep},
		"too deep objects":   {strings.Repeat(`{"a":`, MaxDepth+1), errTooDeep},
		"brackets in string": {`["\"` + strings.Repeat("[", 100) + `"]`, nil},
		"escaped backslash":  {`["\\",` + nested(MaxDepth) + `]`, errTooDeep},
		"most elements":      {list(`{"a":[ ],"b":","}`, MaxElements), nil},
		"too many":           {list(`""`, MaxElements+1), errTooMany},
		"too many in total":  {list("[1]", MaxElements/2+1), errTooMany},
		"invalid":            {"]]},,", nil},
	} {
		if err := CheckJSON([]byte(c.text)); !errors.Is(err, c.want) {
			t.Errorf("%s: CheckJSON: %v, want %v", name, err, c.want)
		}
		read, err := io.ReadAll(&JSONReader{From: iotest.OneByteReader(strings.NewReader(c.text))})
		if !errors.Is(err, c.want) || (string(read) == c.text) != (c.want == nil) {
			t.Errorf("%s: read %d of %d bytes: %v, want %v", name, len(read), len(c.text), err, c.want)
		}
	}
}

func TestIndentIsBounded(t *testing.T) {
	if got := string(Indent([]byte(`{"a":["[,"]}`))); got != "{\n    \"a\": [\n        \"[,\"\n    ]\n}" {
		t.Errorf("got %s", got)
	}
	large := []byte(list(`{"Node":{"Name":"n","Port":1},"Tags":["a","b"]}`, 100_000))
	if !bytes.Contains(Indent(large), []byte("\n")) {
		t.Error("a large, shallow document is not indented")
	}
	wide := strings.Repeat("[", 60) + list("0", 100_000) + strings.Repeat("]", 60)
	for _, text := range []string{nested(9900), wide, "{"} {
		if got := Indent([]byte(text)); string(got) != text {
			t.Errorf("%d bytes grew to %d", len(text), len(got))
		}
	}
}

func TestRegexpLimits(t *testing.T) {
	for expr, ok := range map[string]bool{
		"":    true,
		"([a": true,
		`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?(\.[a-z]{1,63}){0,10}$`: true,
		`^\pL{1,64}-.{1,1000}$`:                   true,
		strings.Repeat("(web-1)|db|", 1400):       true,
		strings.Repeat("(a{1,1000})", 11):         false,
		strings.Repeat("(a{1,1000})", 1800):       false,
		`((abcdefghijklmnopqrstuvw){30}){30}`:     false,
		`^[\pL0-9-]{1,253}$`:                      true,
		`^\pL{900}$`:                              true,
		`^[\pL\pN]{1,63}(\.[\pL\pN]{1,63}){0,9}$`: true,
		"[" + strings.Repeat(`\pL`, 300):          false,
		strings.Repeat("a", MaxRegexp+1):          false,
	} {
		if err := CheckRegexp(expr); (err == nil) != ok {
			t.Errorf("%.40s (%d bytes): %v", expr, len(expr), err)
		}
	}
	budget := RegexpBudget{Limit: 3000}
	if first, second := budget.Add("a{1,1000}"), budget.Add("a{1,1000}"); first != nil || second == nil {
		t.Errorf("two expressions of 2,000 instructions: %v, %v", first, second)
	}
}

func TestCompileRegexpSharesLargeClasses(t *testing.T) {
	for _, expr := range []string{`^[\pL0-9-]{1,253}$`, `^\pL{900}$`, `(?i)\A((((\pL)))){1,90}$`, `^(\pL{1,200}|\pN{1,200})$`} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := CompileRegexp(expr)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || allocated > 1<<20 {
			t.Errorf("%s: allocated %d bytes, want at most 1 MiB: %v", expr, allocated, err)
		}
	}
}

func FuzzCompileRegexp(f *testing.F) {
	for _, expr := range []string{`^([\pL0-9]{1,9})-(\d)$`, `(?i)^GRÜ\pL|\pN$`, `*\pL`, `{2}\pL`, `(?i)*\pL`, `|\pL`, `\pL)(`, `^\pL\Qrü`} {
		f.Add(expr, "grün-1")
	}
	f.Fuzz(func(t *testing.T, expr, text string) {
		if CheckRegexp(expr) != nil {
			return
		}
		want, wantErr := regexp.Compile(expr)
		got, err := CompileRegexp(expr)
		if err != nil || wantErr != nil {
			if err == nil || wantErr == nil || err.Error() != wantErr.Error() {
				t.Errorf("%q: got error %v, want %v", expr, err, wantErr)
			}
			return
		}
		if !slices.Equal(got.FindStringSubmatchIndex(text), want.FindStringSubmatchIndex(text)) {
			t.Errorf("%q matches %q differently", expr, text)
		}
	})
}

func FuzzRegexpSize(f *testing.F) {
	for _, expr := range []string{"(a{1,1000})", "(a*|b+?){3,}c{0}", "((a?){10}){0,20}", "(|a)*", `(?i)\bk{5,9}$`} {
		f.Add(expr)
	}
	f.Fuzz(func(t *testing.T, expr string) {
		size := regexpSize(expr)
		tree, err := syntax.Parse(expr, syntax.Perl)
		if err != nil || size > MaxRegexp {
			return
		}
		if program, err := syntax.Compile(tree.Simplify()); err == nil && len(program.Inst) > 2*size+3 {
			t.Errorf("%q: estimated %d instructions, compiled to %d", expr, size, len(program.Inst))
		}
	})
}

func FuzzIndent(f *testing.F) {
	f.Add([]byte(`{"a":[1,"\"]",{}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		if CheckJSON(text) == nil && json.Valid(text) != json.Valid(Indent(text)) {
			t.Errorf("indenting %q changed its validity", text)
		}
	})
}
