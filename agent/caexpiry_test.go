package agent

import (
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/tlsconfig"
)

func TestCAExpiryWarning(t *testing.T) {
	for valid, want := range map[time.Duration]bool{caExpiryNotice / 2: true, 2 * caExpiryNotice: false} {
		s, _ := startSecure(t, newDatacenterCerts(t, "dc1", must(tlsconfig.NewCA(tlsconfig.CAOptions{Valid: valid}))))
		if got := strings.Contains(s.log.String(), "TLS CA expires soon"); got != want {
			t.Errorf("with %v left, warned = %v, want %v", valid, got, want)
		}
		if got := s.get("/v1/agent/metrics"); !strings.Contains(got, "agent.tls.ca.expiry") {
			t.Errorf("no metric in %s", got)
		}
	}
}
