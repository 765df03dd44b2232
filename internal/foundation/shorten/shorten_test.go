package shorten

import "testing"

func TestShorten(t *testing.T) {
	for _, c := range []struct{ text, cut, marked string }{
		{"", "", ""},
		{"abc", "abc", "abc"},
		{"a\xff", "a\xff", "a\xff"},
		{"abcd", "abc", "abc..."},
		{"abä", "ab", "ab..."},
		{"a\xffcd", "ac", "ac..."},
	} {
		if cut, marked := Text(c.text, 3), WithEllipsis(c.text, 3); cut != c.cut || marked != c.marked {
			t.Errorf("%q: got %q and %q", c.text, cut, marked)
		}
	}
}
