package fieldcheck

import (
	"fmt"
	"strings"
	"testing"
)

type recorder struct {
	testing.TB
	errors string
}

func (r *recorder) Errorf(format string, args ...any) { r.errors += fmt.Sprintf(format, args...) }

func TestRunReportsFaultyConversions(t *testing.T) {
	type port struct{ Public, Local int }
	type service struct{ Ports []port }
	for want, c := range map[string]struct {
		edit    func(*port)
		dropped map[string]string
	}{
		"":                                   {edit: func(*port) {}},
		"Ports.Local does not affect":        {edit: func(p *port) { p.Local = 0 }},
		`Ports.Local is "5", but the result`: {edit: func(p *port) { p.Local, p.Public = p.Public, p.Local }},
		"Ports.Local is listed as dropped":   {func(*port) {}, map[string]string{"Ports": "outdated"}},
		"Dropped lists Name":                 {func(*port) {}, map[string]string{"Name": "removed"}},
	} {
		r := &recorder{TB: t}
		Conversion[service]{Convert: func(s *service) any { c.edit(&s.Ports[0]); return s }, Dropped: c.dropped}.Run(r)
		if !strings.Contains(r.errors, want) || want == "" && r.errors != "" {
			t.Errorf("got errors %q, want %q", r.errors, want)
		}
	}
}
