package filter

import (
	"strings"
	"testing"
)

func TestRegexpSizeIsLimited(t *testing.T) {
	type row struct{ Name string }
	large := strings.Repeat("(a{1,1000})", 11)
	for _, expression := range []string{
		`Name matches "` + large + `"`,
		"not (Name not matches `" + large + "`)",
		`Name matches "` + strings.ReplaceAll(large, "{", `\x7b`) + `"`,
		strings.Repeat(`Name matches "a{1,1000}" or `, 11) + `Name == a`,
	} {
		_, err := New[row](expression)
		if err == nil || !strings.Contains(err.Error(), "too large") || Check[row](expression) == nil {
			t.Errorf("%.40s: %v", expression, err)
		}
		if _, err := Parse[row](expression); err != nil {
			t.Errorf("stored %.40s: %v", expression, err)
		}
	}
	for _, expression := range []string{`Name == "matches ` + large + `"`, `Name matches "^(` + strings.Repeat("web-1|", 2000) + `db)$"`} {
		if _, err := New[row](expression); err != nil {
			t.Errorf("%.40s: %v", expression, err)
		}
	}
}
