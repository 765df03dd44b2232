// Package security finds the insecure settings of a running agent, for lictor check-security and the agent's log.
package security

import (
	"context"
	"log/slog"

	"lictor/agent/config"
	"lictor/httpapi"
	"lictor/internal/foundation/abandon"
)

// A Checker inspects an agent. All fields are required. It is safe for concurrent use.
type Checker struct {
	Context         context.Context       // canceled when the agent stops
	Settings        *config.Config        // as loaded at startup
	Current         func() *config.Config // with reloads applied
	Sources         config.Sources
	Files           *abandon.Runner // runs the checks, because some read files
	GossipEncrypted func() bool
	ServersDeny     func() bool // reports whether another server announces default deny
	DNSToken        DNSToken
}

// A DNSToken is the token of DNS queries.
type DNSToken interface {
	// Check returns why the token hides every service, or "".
	Check(ctx context.Context) (string, error)
	// Fix returns the advice for that problem.
	Fix() string
}

// Findings runs all security checks. Warnings are opt-in, because older clients treat every entry as a failure.
func (s *Checker) Findings(ctx context.Context, warnings bool) []httpapi.SecurityFinding {
	c := s.Current()
	all := []httpapi.SecurityFinding{}
	for _, i := range checks() {
		text, err := abandon.Do(s.Context, s.Files, "check "+i.key, func() (string, error) { return i.detect(s, c), nil })
		if err != nil {
			text = "failed to " + err.Error()
		}
		if text != "" {
			all = append(all, httpapi.SecurityFinding{Key: i.key, Text: text, Close: i.fix})
		}
	}
	if warnings {
		all = append(all, s.dnsTokenWarnings(ctx)...)
	}
	return all
}

// dnsTokenWarnings returns the warning about the DNS token, if there is one.
func (s *Checker) dnsTokenWarnings(ctx context.Context) []httpapi.SecurityFinding {
	if !s.Settings.ACL.Enabled || len(s.Settings.Network.Endpoints.DNS) == 0 {
		return nil
	}
	if problem, _ := s.DNSToken.Check(ctx); problem != "" {
		return []httpapi.SecurityFinding{{Key: "acl.tokens.dns", Text: problem, Close: s.DNSToken.Fix(), Warning: true}}
	}
	return nil
}

// WarnOfOpenCommands logs a warning for each setting that lets a caller without a token run commands on this host.
func WarnOfOpenCommands(log *slog.Logger, c *config.Config) {
	if c.ACL.Enabled && c.ACL.DefaultPolicy == "deny" {
		return
	}
	const denyByDefault = "enable ACLs with acl.default_policy = \"deny\""
	if e := &c.Network.Endpoints; c.Checks.Scripts && len(e.HTTP)+len(e.HTTPS) > 0 && len(c.HTTP.WriteNetworks) == 0 {
		log.Warn("anyone who can reach the HTTP API can run commands on this host through script checks: " +
			"replace enable_script_checks with enable_local_script_checks, set http_config.allow_write_http_from, or " + denyByDefault)
	}
	if !c.Node.DisableRemoteExec {
		log.Warn("anyone who can reach an agent's HTTP API can run commands on this host through remote exec: " +
			"set disable_remote_exec, or " + denyByDefault)
	}
}
