package health

import (
	"strings"
	"testing"
	"testing/iotest"
)

func TestTail(t *testing.T) {
	tests := []struct{ in, want string }{
		{"", ""},
		{"short", "short"},
		{"12345678", "12345678"},
		{"123456789", "23456789"},
		{"é1234567", "1234567"},
		{"éé123456", "é123456"},
		{"12345\xff78", "12345\uFFFD78"},
	}
	for _, tt := range tests {
		if got := tail(iotest.OneByteReader(strings.NewReader(tt.in)), 8); got != tt.want {
			t.Errorf("tail of %q is %q, want %q", tt.in, got, tt.want)
		}
	}
}
