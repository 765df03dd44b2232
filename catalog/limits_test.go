package catalog

import (
	"strings"
	"testing"
)

func TestSidecarCannotExpandWithoutBound(t *testing.T) {
	checks := func(check string) string { return `{"Checks":[` + strings.Repeat(check+",", 2000) + check + `]}` }
	var s Sidecar
	for _, body := range []string{checks("{}"), `{"Connect":{"SidecarService":` + checks("{}") + `}}`} {
		if err := s.UnmarshalJSON([]byte(body)); err == nil || !strings.Contains(err.Error(), "too many checks") {
			t.Errorf("%.40s: %v", body, err)
		}
	}
	if err := s.UnmarshalJSON([]byte(checks(`{"Notes":"` + strings.Repeat("n", 256) + `"}`))); err != nil {
		t.Errorf("a definition that is already large: %v", err)
	}
}

func TestUpstreamErrorsAreLimited(t *testing.T) {
	if text := validateUpstreams(make([]Upstream, 10_000)).Error(); !strings.HasPrefix(text, "more than 20 errors") || strings.Count(text, "* ") != 20 {
		t.Errorf("%d bytes: %.100s", len(text), text)
	}
}
