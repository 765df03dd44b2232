package jwt

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"lictor/internal/filter"
)

// assertionInput is the data that an assertion is evaluated against: the claims and the results of parameter comparisons.
type assertionInput struct {
	Value map[string]string   `bexpr:"value"`
	List  map[string][]string `bexpr:"list"`
	Fact  map[string]string   `bexpr:"fact"`
}

// An assertion is an expression that the claims must satisfy, such as
//
//	value.node == "${node}" and "agents" in list.groups
//
// The caller controls parameter values, so they are never interpolated into the expression. Each comparison with a parameter is
// evaluated separately, and the expression reads its result as fact.fN.
type assertion struct {
	filter      *filter.Filter[assertionInput]
	comparisons []comparison
}

type comparison struct {
	claim     string
	list      bool
	negated   bool
	parameter string
}

var (
	equals   = regexp.MustCompile(`value\.([A-Za-z0-9_]+)\s*(==|!=)\s*"\$\{([a-z]+)\}"`)
	contains = regexp.MustCompile(`"\$\{([a-z]+)\}"\s+(not\s+)?in\s+list\.([A-Za-z0-9_]+)`)
)

// parameters lists the names that an assertion may use as ${name}.
var parameters = []string{"node", "segment", "partition"}

func parseAssertion(text string) (*assertion, error) {
	a := &assertion{}
	add := func(f comparison) string {
		a.comparisons = append(a.comparisons, f)
		return fmt.Sprintf(`fact.f%d == "yes"`, len(a.comparisons)-1)
	}
	text = equals.ReplaceAllStringFunc(text, func(m string) string {
		p := equals.FindStringSubmatch(m)
		return add(comparison{claim: p[1], negated: p[2] == "!=", parameter: p[3]})
	})
	text = contains.ReplaceAllStringFunc(text, func(m string) string {
		p := contains.FindStringSubmatch(m)
		return add(comparison{claim: p[3], list: true, negated: p[2] != "", parameter: p[1]})
	})
	if strings.Contains(text, "${") {
		return nil, errors.New(`a parameter can only be compared: value.NAME == "${node}", or "${node}" in list.NAME, or their negations`)
	}
	for _, f := range a.comparisons {
		if !slices.Contains(parameters, f.parameter) {
			return nil, fmt.Errorf("unknown parameter %q; available: %s", f.parameter, strings.Join(parameters, ", "))
		}
	}
	var err error
	a.filter, err = filter.Parse[assertionInput](text)
	return a, err
}

var errAssertion = errors.New("is not satisfied")

// check returns nil if the claims satisfy the assertion.
func (a *assertion) check(c *Claims, parameters map[string]string) error {
	input := assertionInput{c.Value, c.List, map[string]string{}}
	for i, f := range a.comparisons {
		input.Fact[fmt.Sprintf("f%d", i)] = map[bool]string{true: "yes", false: "no"}[f.holds(c, parameters[f.parameter])]
	}
	ok, err := a.filter.Keep(input)
	if err == nil && !ok {
		err = errAssertion
	}
	return err
}

// holds reports whether the comparison is true. It is false for a missing claim, even if negated.
func (f *comparison) holds(c *Claims, parameter string) bool {
	if f.list {
		l, present := c.List[f.claim]
		return present && slices.Contains(l, parameter) != f.negated
	}
	v, present := c.Value[f.claim]
	return present && (v == parameter) != f.negated
}
