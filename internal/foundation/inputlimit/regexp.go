package inputlimit

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
)

// MaxRegexp limits the size of a compiled regular expression, in instructions. Literal text takes one per character, and
// a repetition such as {1,1000} multiplies its operand. Compiling takes about 300 bytes per instruction.
const MaxRegexp = 20_000

const (
	// bytesPerInstruction is what a compiled expression retains at most: its program, and a copy for the one-pass matcher.
	bytesPerInstruction = 300
	// unicodeClassSize is the size of the largest classes, such as \pL, which the parser expands. Repetitions share the class.
	unicodeClassSize = 100
	// maxOnePassRunes limits the range bounds of all character classes in an expression that may use the one-pass matcher.
	maxOnePassRunes = 64
)

// CompileRegexp is regexp.Compile in the memory that CheckRegexp estimates. It does not limit the size itself.
//
// For an anchored expression, Go builds a one-pass matcher that copies a character class into every instruction: megabytes for
// ^\pL{1,253}$. An empty group before the anchor selects the other matchers, which share the class and give the same results.
func CompileRegexp(expr string) (*regexp.Regexp, error) {
	tree, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if classRunes(tree) > maxOnePassRunes {
		expr = "(?:)" + expr
	}
	return regexp.Compile(expr)
}

// classRunes counts the range bounds of the character classes in a syntax tree.
func classRunes(re *syntax.Regexp) (n int) {
	if re.Op == syntax.OpCharClass {
		return len(re.Rune)
	}
	for _, sub := range re.Sub {
		n += classRunes(sub)
	}
	return n
}

// CheckRegexp returns an error if a regular expression exceeds MaxRegexp.
func CheckRegexp(expr string) error { return (&RegexpBudget{Limit: MaxRegexp}).Add(expr) }

// A RegexpBudget limits the total size of the regular expressions in one request.
type RegexpBudget struct {
	Limit int // in instructions
	used  int
}

// Bytes estimates the memory of the expressions that were added, once they are compiled.
func (b *RegexpBudget) Bytes() int { return bytesPerInstruction * b.used }

// Add estimates the size of an expression without compiling it. It returns an error if the size exceeds MaxRegexp or the
// total exceeds Limit. It does not report syntax errors.
func (b *RegexpBudget) Add(expr string) error {
	const advice = "use shorter expressions or smaller repetition counts"
	size := regexpSize(expr)
	if size > MaxRegexp {
		return fmt.Errorf("regular expression is too large: it compiles to more than %d instructions; %s", MaxRegexp, advice)
	}
	if b.used += size; b.used > b.Limit {
		return fmt.Errorf("regular expressions are too large: together they compile to more than %d instructions; %s", b.Limit, advice)
	}
	return nil
}

// regexpSize returns the larger of the costs of parsing and of compiling expr.
func regexpSize(expr string) int {
	parsing := max(len(expr), unicodeClassSize*(strings.Count(expr, `\p`)+strings.Count(expr, `\P`)))
	if parsing == 0 || parsing > MaxRegexp {
		return parsing
	}
	tree, err := syntax.Parse(expr, syntax.Perl)
	var invalid *syntax.Error
	switch {
	case errors.As(err, &invalid) && invalid.Code == syntax.ErrLarge:
		return MaxRegexp + 1
	case err != nil:
		return parsing
	}
	return max(parsing, instructions(tree))
}

// instructions estimates the compiled size of a syntax tree. It saturates above MaxRegexp.
func instructions(re *syntax.Regexp) int {
	operands := 0
	for _, sub := range re.Sub {
		operands += instructions(sub)
	}
	size := operands + 1
	switch re.Op {
	case syntax.OpLiteral:
		size = len(re.Rune)
	case syntax.OpConcat:
		size = operands
	case syntax.OpAlternate:
		size = operands + len(re.Sub) - 1
	case syntax.OpCapture:
		size = operands + 2
	case syntax.OpRepeat:
		copies := max(re.Min, re.Max, 1)
		size = copies*operands + copies - re.Min + 1 // each optional copy needs a branch
	}
	return min(size, MaxRegexp+1)
}
