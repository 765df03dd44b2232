package tlsconfig

import (
	"strings"
	"testing"
	"time"
)

func TestMissingGatewayNames(t *testing.T) {
	ca := newTestCA()
	for names, want := range map[string]string{
		"server.dc1.consul s1.server.dc1.consul": "",
		"server.dc1.consul *.server.dc1.consul":  "",
		"server.dc1.consul s2.server.dc1.consul": "s1.server.dc1.consul",
		"s1.server.dc1.consul":                   "server.dc1.consul",
	} {
		pair := must(Issue(ca, LeafOptions{Names: strings.Fields(names), Valid: time.Hour}))
		s := must(Open(testConfig(writeFiles(t, t.TempDir(), ca, pair))))
		if got := strings.Join(s.MissingGatewayNames("s1"), " "); got != want {
			t.Errorf("%s: got %q, want %q", names, got, want)
		}
	}
}
