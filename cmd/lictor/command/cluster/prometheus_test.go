package cluster

import (
	"strings"
	"testing"

	"lictor/internal/enrollment"
)

func TestPrometheusDiscoversItsOwnDatacenter(t *testing.T) {
	server := enrollment.HostStatus{Host: enrollment.Host{Role: enrollment.RoleServer, Address: "10.1.0.1", HTTPSPort: 8501}, Status: "alive"}
	for _, c := range []struct{ primary, args, want string }{
		{"", "", "lictor.example.com:8501"},
		{"dc2", "", "lictor.example.com:8501"},
		{"dc1", "", "10.1.0.1:8501"},
		{"dc1", "lictor.example.com", "lictor.example.com:8501"},
	} {
		status := enrollment.Status{Datacenter: "dc2", Primary: c.primary, ServerNames: []string{"lictor.example.com"}, Hosts: []enrollment.HostStatus{server}}
		if got := strings.Join(discoverySources(status, strings.Fields(c.args)), " "); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
