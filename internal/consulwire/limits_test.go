package consulwire

import (
	"errors"
	"strings"
	"testing"

	"lictor/internal/foundation/msgpackcheck"
)

func TestDecodeChecksBounds(t *testing.T) {
	for data, want := range map[string]error{
		"\xdd\x7f\xff\xff\xff":                                         msgpackcheck.ErrMalformed,
		"\x00\x81\xa1a\xdb\x7f\xff\xff\xff":                            msgpackcheck.ErrMalformed,
		"\x92\x91\x00":                                                 msgpackcheck.ErrMalformed,
		strings.Repeat("\x91", maxDepth) + "\x00":                      nil,
		strings.Repeat("\x91", maxDepth+1) + "\x00":                    msgpackcheck.DepthError(maxDepth),
		"\xdd\x00\x04\x00\x01" + strings.Repeat("\xc0", maxElements+1): msgpackcheck.ElementsError(maxElements),
	} {
		if err := Decode([]byte(data), new(any)); !errors.Is(err, want) {
			t.Errorf("%.12q: got %v, want %v", data, err, want)
		}
	}
}
