package agent

import (
	"regexp"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"lictor/internal/foundation/problem"
)

// The log and check-security explain why DNS finds no service, but only clients that ask for warnings get one.
func TestMissingDNSTokenIsExplained(t *testing.T) {
	s := newACLAgent(t)
	for _, c := range []struct {
		secret, want string
		lines        int // one for each cause so far
	}{
		{"", "DNS has no token", 1},
		{unknownID, "the token for DNS queries does not exist", 2},
		{management, "", 2},
	} {
		s.must("PUT", "/v1/agent/token/dns", `{"Token": "`+c.secret+`"}`)
		s.dig("consul.service.consul.", dns.TypeA)
		s.dig("web.service.consul.", dns.TypeA)
		gauge := regexp.MustCompile(`dns\.token_missing",\s*"Value":\s*(\d)`).FindStringSubmatch(s.must("GET", "/v1/agent/metrics", ""))
		if gauge == nil || (gauge[1] == "1") != (c.want != "") {
			t.Errorf("with the token %q, the gauge is %q", c.secret, gauge)
		}
		if got := s.Problems.LastError(problem.DNSTokenMissing); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("with the token %q, the problem is %q", c.secret, got)
		}
		report := s.must("GET", "/v1/agent/security?warnings", "")
		if !strings.Contains(report, c.want) || strings.Contains(report, "acl.tokens.dns") != (c.want != "") {
			t.Errorf("with the token %q, the report is %s", c.secret, report)
		}
		if report := s.must("GET", "/v1/agent/security", ""); strings.Contains(report, "acl.tokens.dns") {
			t.Errorf("a warning that was not requested: %s", report)
		}
		if log := s.log.String(); strings.Count(log, "DNS has no valid ACL token") != c.lines || !strings.Contains(log, c.want) {
			t.Errorf("with the token %q, the log does not name each cause once:\n%s", c.secret, log)
		}
	}
}
