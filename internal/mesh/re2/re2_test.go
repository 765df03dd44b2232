package re2

import "testing"

func TestRegexpAllowsOnlyRE2Classes(t *testing.T) {
	for pattern, valid := range map[string]bool{
		`/a\.b\\`: true, `\pL\p{Lu}\P{^Greek}[\p{Any}]`: true, `\\p{Letter}`: true, `\Q\p{Letter}\E`: true, `\Qa\`: true,
		`(`: false, `\p{Letter}`: false, `\P{ASCII}`: false, `[\p{^Assigned}]`: false, `\p{greek}`: false, `\pl`: false, `\p{Cn}`: false,
		`\p{LC}`: false, `\Qa\E\p{Letter}`: false,
	} {
		if err := Check(pattern); (err == nil) != valid {
			t.Errorf("%s: got %v, want valid=%t", pattern, err, valid)
		}
	}
}
