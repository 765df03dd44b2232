package filter

import (
	"math/rand/v2"
	"strings"
	"testing"

	"lictor/internal/rpc"
)

type proxy struct{ Destination string }

type service struct {
	Name   string
	Port   int
	Tags   []string
	Meta   map[string]string
	Proxy  *proxy
	Secret string `bexpr:"-"`
}

func TestRows(t *testing.T) {
	services := []service{
		{Name: "web", Port: 80, Tags: []string{"v1", "or"}, Meta: map[string]string{"note": "a) and (b"}},
		{Name: "db", Port: 5432, Tags: []string{"v1"}, Proxy: &proxy{"web"}},
		{Name: "and", Port: 80},
	}
	for expression, want := range map[string]string{
		``:                               "web db and",
		`Port == 80`:                     "web and",
		`Port==1`:                        "",
		`v1 in Tags`:                     "web db",
		`v1 not in Tags`:                 "and",
		`Tags is not empty`:              "web db",
		`Name matches "^(w|d)"`:          "web db",
		"Port == 80\r\n\tand v1 in Tags": "web",

		// Keywords and parentheses as values.
		`Name == and or Name == db`:  "db and",
		`Tags contains or`:           "web",
		`Meta.note == "a) and (b"`:   "web",
		"(Meta.note == `a) and (b`)": "web",

		// Selectors through a nil pointer or a missing map key.
		`Proxy.Destination == web`:          "db",
		`Proxy.Destination != web`:          "web and",
		`Proxy.Destination matches ".*"`:    "db",
		`Proxy.Destination not matches "w"`: "web and",
		`Meta.missing != x`:                 "web db and",
	} {
		f, err := New[service](expression)
		if err != nil {
			t.Errorf("%s: %v", expression, err)
			continue
		}
		rows, err := f.Rows(nil, services)
		var names []string
		for _, s := range rows {
			names = append(names, s.Name)
		}
		if got := strings.Join(names, " "); got != want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", expression, got, err, want)
		}
	}
}

func TestInvalidExpressions(t *testing.T) {
	for _, c := range [][2]string{
		{`Missing == 1`, `"Missing"`},
		{`Port == 1 or not Secret == x`, `"Secret"`},
		{`Port == http`, `"http"`},
		{`Name matches "("`, "missing closing )"},
		{`Name == "web`, "Unterminated string"},
		{`(Port == 1`, "Unmatched parentheses"},
		{`Port == 1)`, "1:10 (9): no match found"},
		{`Port == 1 and`, "1:14 (13): no match found"},
		{`Port == 1 and Name ==`, "1:22 (21): no match found"},
		{`()`, "1:2 (1): no match found"},
		{"Name == \"é\xff\"", "1:11 (11): invalid encoding"},
		{strings.Repeat("not ", maxDepth) + "Port == 1", "nested more than"},
		{strings.Repeat("(", maxLength), "nested more than"},
		{"Name == " + strings.Repeat("a", maxLength), "longer than"},
	} {
		_, err := New[service](c[0])
		if err == nil || rpc.CodeOf(err) != rpc.Internal || !strings.Contains(err.Error(), c[1]) ||
			!strings.HasPrefix(err.Error(), "Failed to create boolean expression evaluator: ") {
			t.Errorf("%.40q: got %v, want an error with %q", c[0], err, c[1])
		}
	}
}

// go-bexpr's own parser is exponential in the nesting depth and would not finish.
func TestDeepestNesting(t *testing.T) {
	checkKeep(t, strings.Repeat("(", maxDepth-1)+"Port == 80"+strings.Repeat(")", maxDepth-1), true)
}

func TestNilFilterKeepsEveryRow(t *testing.T) { checkKeep(t, "", true) }

func TestOperatorPrecedence(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		expression, want := randomExpression(random, 4, 0)
		checkKeep(t, expression, want)
	}
}

func checkKeep(t *testing.T, expression string, want bool) {
	t.Helper()
	f, err := New[service](expression)
	if err != nil {
		t.Fatalf("%s: %v", expression, err)
	}
	if got, err := f.Keep(service{Port: 80}); got != want || err != nil {
		t.Errorf("%s: got %v, %v, want %v", expression, got, err, want)
	}
}

// randomExpression returns an expression and its value for port 80, with only the parentheses that precedence requires.
func randomExpression(random *rand.Rand, depth, parent int) (text string, value bool) {
	if depth == 0 {
		if random.IntN(2) == 0 {
			return "Port != 80", false
		}
		return "Port == 80", true
	}
	precedence := random.IntN(3)
	left, a := randomExpression(random, depth-1, precedence)
	right, b := randomExpression(random, random.IntN(depth), precedence)
	switch precedence {
	case 0:
		text, value = left+" or "+right, a || b
	case 1:
		text, value = left+" and "+right, a && b
	default:
		text, value = "not "+left, !a
	}
	if precedence < parent {
		text = "(" + text + ")"
	}
	return text, value
}

func TestNilPointerDoesNotHideLaterElements(t *testing.T) {
	type node struct{ Services []service }
	f, err := New[node](`Services.Proxy.Destination == web`)
	if err != nil {
		t.Fatal(err)
	}
	if keep, err := f.Keep(node{[]service{{}, {Proxy: &proxy{"web"}}}}); !keep || err != nil {
		t.Errorf("got %v, %v, want true", keep, err)
	}
}

func TestOperatorNameAsValue(t *testing.T) {
	checkKeep(t, `Port == 1 and Name == in or Port == 80`, true)
	if _, err := New[service](`Name == in or Name matches "` + strings.Repeat("(a{1,1000})", 11) + `"`); err == nil {
		t.Error("the limit on regular expressions was not applied")
	}
}

func TestRowOfAnotherType(t *testing.T) {
	f, err := NewFor[any](`Port == 80`, service{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Keep(proxy{}); err == nil {
		t.Error("got no error")
	}
}
