package preparedquery

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// A value is the result of a template expression. Operators convert its text to the type that they need.
type value struct {
	text string
	kind valueKind
}

type valueKind uint8

const (
	stringKind valueKind = iota
	integerKind
	booleanKind
)

func booleanValue(b bool) value { return value{strconv.FormatBool(b), booleanKind} }

func integerValue(digits string) value {
	return value{cmp.Or(strings.TrimLeft(digits, "0"), "0"), integerKind}
}

func (v value) boolean() (bool, error) {
	b, err := strconv.ParseBool(v.text)
	if err != nil {
		return false, fmt.Errorf("%q is not a Boolean value", v.text)
	}
	return b, nil
}

func (v value) integer() (int64, error) {
	n, err := strconv.ParseInt(v.text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%q is not a 64-bit integer", v.text)
	}
	return n, nil
}

// decides reports whether v, as the left operand, decides the result of an operator alone.
func (v value) decides(operator string) bool {
	if operator != "||" && operator != "&&" {
		return false
	}
	b, err := v.boolean()
	return err == nil && b == (operator == "||")
}

// apply evaluates a binary operator.
func (v value) apply(operator string, right value) (bool, error) {
	switch operator {
	case "||", "&&":
		left, err := v.boolean()
		if err != nil || v.decides(operator) {
			return left, err
		}
		return right.boolean()
	case "==", "!=":
		equal, err := v.equals(right)
		return equal == (operator == "=="), err
	}
	order, err := v.compareIntegers(right)
	switch operator {
	case "<":
		return order < 0, err
	case "<=":
		return order <= 0, err
	case ">":
		return order > 0, err
	}
	return order >= 0, err
}

// equals converts right to the type of v and compares them.
func (v value) equals(right value) (bool, error) {
	switch v.kind {
	case integerKind:
		order, err := v.compareIntegers(right)
		return order == 0, err
	case booleanKind:
		b, err := right.boolean()
		return v == booleanValue(b), err
	}
	return v.text == right.text, nil
}

func (v value) compareIntegers(right value) (int, error) {
	a, leftErr := v.integer()
	b, rightErr := right.integer()
	return cmp.Compare(a, b), cmp.Or(leftErr, rightErr)
}
