package troubleshoot

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
)

const (
	maxEnvoyItems = 10 // of the listeners, upstreams and clusters that one run describes
	// rejectionAge is the age from which a rejection counts as past. The agent resends a rejected resource at least once a minute.
	rejectionAge = 3 * time.Minute
)

// An envoyDiagnosis is one run of "troubleshoot proxy". A finding is something that fails now: a counter since Envoy's start alone makes a note.
type envoyDiagnosis struct {
	out    diagnosis
	agent  *cli.Connection // nil once it has failed
	config *envoyConfig
	state  *envoyState

	clusters     int               // described so far
	intentions   *callerIntentions // nil until needed
	destinations map[string]bool   // whose intentions were checked
	probes       map[string]error  // by address
}

func (d *envoyDiagnosis) ok(format string, args ...any) {
	d.out.ok("%s", envoyText(fmt.Sprintf(format, args...)))
}

func (d *envoyDiagnosis) note(format string, args ...any) {
	d.out.note("%s", envoyText(fmt.Sprintf(format, args...)))
}

func (d *envoyDiagnosis) found(problem, fix string) {
	d.out.report(finding{envoyText(problem), envoyText(fix)})
}

// NewProxy implements "lictor troubleshoot proxy". As in Consul, findings do not change its exit code.
func NewProxy(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	admin := envoyAdminFlag(fs)
	id := fs.String("upstream-envoy-id", "", "The Envoy `ID` of an explicit upstream, as troubleshoot upstreams lists it.")
	ip := fs.String("upstream-ip", "", "The IP `address` at which the application calls an upstream of a transparent proxy.")
	return func(ctx context.Context, args []string) error {
		c.IgnoreArguments(args)
		if err := report.CheckFormat(); err != nil {
			return err
		}
		config, err := admin.config(ctx)
		if err != nil {
			return err
		}
		state, err := admin.state(ctx)
		if err != nil {
			return err
		}
		d := &envoyDiagnosis{out: diagnosis{console: c, asJSON: report.IsJSON()}, agent: report.Connection(), config: config, state: state,
			destinations: map[string]bool{}, probes: map[string]error{}}
		configured := d.checkAgentConnection(ctx) || len(config.listeners) > 0 // otherwise all else is missing for the same reason
		if configured {
			d.checkCertificates(time.Now())
			d.checkUpdates(time.Now())
			d.checkProtocols()
			d.checkApplication(ctx)
		}
		if *id == "" && *ip == "" { // exit code 1, as in Consul: a script with an empty variable must not pass
			return cmp.Or(d.out.flush(), cli.Failf("Missing -upstream-envoy-id or -upstream-ip. List their values with: lictor troubleshoot upstreams"))
		}
		if *id != "" && configured {
			d.checkUpstream(ctx, *id, true)
		}
		if *ip != "" && configured {
			d.checkUpstream(ctx, *ip, false)
		}
		return d.out.flush()
	}
}

func (u envoyUpstream) hasIP(text string) bool {
	if ip, err := netip.ParseAddr(text); err == nil {
		text = ip.Unmap().String()
	}
	return slices.Contains(u.addresses, text)
}

// checkAgentConnection returns false after a finding.
func (d *envoyDiagnosis) checkAgentConnection(ctx context.Context) bool {
	for _, s := range d.state.Stats {
		switch {
		case s.Name != "control_plane.connected_state":
		case s.count() > 0:
			d.ok("the Envoy of %s is connected to its agent", d.config.service)
		default:
			d.found("the Envoy of "+d.config.service+" is not connected to its agent, so it gets no endpoints, intentions or certificates", d.askAgent(ctx))
			return false
		}
	}
	return true
}

// askAgent notes the agent's problems, which include the proxies that it refuses, and returns the remedy for a disconnected Envoy.
func (d *envoyDiagnosis) askAgent(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	if client, err := d.agent.Client(); err == nil {
		d.out.client = client
		self, _ := d.out.self(ctx) // the agent may be down, or refuse the token
		d.out.noteProblems()
		if noPort := d.out.missingGRPC(self.Config.NodeName); noPort != "" {
			return noPort + "."
		}
	}
	return "Check that the agent is running, that Envoy reaches its ports.grpc or ports.grpc_tls, and that Envoy's ACL token is valid. " +
		"Envoy's log has the error."
}

func (d *envoyDiagnosis) checkCertificates(now time.Time) {
	var first, root time.Time // when the first leaf certificate and the first root expire
	var latest time.Time      // when the last leaf certificate becomes valid
	for _, c := range d.state.Certificates {
		for _, leaf := range c.Chain {
			if first.IsZero() || leaf.Until.Before(first) {
				first = leaf.Until
			}
			if leaf.From.After(latest) {
				latest = leaf.From
			}
		}
		for _, ca := range c.Roots {
			if ca.Until.Before(now) && root.IsZero() {
				root = ca.Until
			}
		}
	}
	const checkCA = "The agent must reach a server whose CA can sign. Read the agent's log, and run: lictor troubleshoot leader"
	switch {
	case first.IsZero():
		d.found("Envoy has no leaf certificate", "Check that the proxy is registered, and that its token has service:write. "+checkCA)
	case first.Before(now):
		d.found("Envoy's leaf certificate expired at "+first.Format(time.RFC3339), checkCA)
	case latest.After(now):
		d.found("Envoy's leaf certificate is not valid before "+latest.Format(time.RFC3339), "Synchronize the clocks of this host and the servers.")
	default:
		d.ok("the leaf certificate is valid until %s", first.Format(time.RFC3339))
	}
	if !root.IsZero() { // Envoy lists only the first root of each bundle
		d.note("a CA certificate that Envoy trusts expired at %s. Calls fail if their certificates still depend on it", root.Format(time.RFC3339))
	}
}

// checkUpdates reports what Envoy has rejected or still waits for. Envoy retains the reason only for listeners.
func (d *envoyDiagnosis) checkUpdates(now time.Time) {
	var warming, counters []string
	rejected := 0
	for _, l := range d.config.listeners {
		if l.Rejected != nil && now.Sub(l.Rejected.Time) < rejectionAge {
			rejected++
			if rejected <= maxEnvoyItems {
				d.found(fmt.Sprintf("Envoy rejected listener %s at %s: %s", l.Name, l.Rejected.Time.Format(time.RFC3339), rejectionReason(l.Rejected.Details)),
					"Envoy keeps any previous version. Remove the cause. The agent retries every minute, so an older rejection is over.")
			}
		}
		if l.Warming != nil {
			warming = append(warming, l.Name)
		}
	}
	if rejected > maxEnvoyItems {
		d.note("Envoy rejected %d more listeners", rejected-maxEnvoyItems)
	}
	if len(warming) > 0 {
		d.note("listeners are waiting for routes, certificates or filters: %s. If that lasts, read the agent's log", envoyList(warming))
	}
	var total int64
	for _, s := range d.state.Stats {
		if name, ok := strings.CutSuffix(s.Name, ".update_rejected"); ok && s.count() > 0 {
			total += s.count()
			counters = append(counters, name)
		}
	}
	switch {
	case total > 0:
		d.note("rejected updates since Envoy started: %d. The cause may be gone, unless this count rises within a minute. The agent's log has the reasons for %s",
			total, envoyList(counters))
	case rejected == 0:
		d.ok("Envoy has rejected no update")
	}
}

// checkProtocols notes the HTTP listeners whose callers seem to use another protocol.
func (d *envoyDiagnosis) checkProtocols() {
	counts := map[string]int64{}
	for _, s := range d.state.Stats {
		counts[s.Name] = s.count()
	}
	var malformed, silent []string
	for _, s := range d.state.Stats {
		prefix, ok := strings.CutSuffix(s.Name, ".downstream_cx_total")
		switch name := strings.TrimPrefix(prefix, "http."); {
		case !ok:
		case counts[prefix+".downstream_cx_protocol_error"] > 0:
			malformed = append(malformed, name)
		case s.count() > 0 && counts[prefix+".downstream_rq_total"] == 0 && strings.HasPrefix(name, "upstream."):
			silent = append(silent, name) // a client of MySQL, for example, waits for the server to speak first
		}
	}
	const fix = "If the service does not use HTTP, set its protocol to tcp in its service-defaults"
	if len(malformed) > 0 {
		d.note("since Envoy started, callers have sent something other than HTTP to %s. %s", envoyList(malformed), fix)
	}
	if len(silent) > 0 {
		d.note("since Envoy started, callers have connected to %s, but none has sent an HTTP request. %s", envoyList(silent), fix)
	}
}

// rejectionReason drops the copy of the resource that Envoy may append to its reason, and anything that looks like a key or a token.
func rejectionReason(details string) string {
	for _, start := range []string{"\n", " {", `{"`, "-----BEGIN"} {
		details, _, _ = strings.Cut(details, start)
	}
	return regexp.MustCompile(`(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`).ReplaceAllString(details, "<hidden>")
}

// checkUpstream takes the Envoy ID of an explicit upstream, or the IP address of a transparent one.
func (d *envoyDiagnosis) checkUpstream(ctx context.Context, name string, explicit bool) {
	matches, transparent := d.config.upstreams()
	listener := name
	ifMissing := "lictor troubleshoot upstreams lists the IDs. Add the upstream to the sidecar's registration, or use -upstream-ip for a transparent proxy."
	if !explicit {
		matches, listener = transparent, envoyOutboundListener
		ifMissing = "lictor troubleshoot upstreams lists the addresses. A transparent proxy knows only registered services that intentions allow it to call."
	}
	matches = slices.DeleteFunc(matches, func(u envoyUpstream) bool { return u.id != name && (explicit || !u.hasIP(name)) })
	if len(matches) == 0 {
		if l := d.config.listener(listener); l != nil && l.Active == nil {
			ifMissing = "Envoy has rejected it, or still waits for its routes, certificates or filters. The agent's log has the details."
		}
		d.found("Envoy has no listener for upstream "+name, ifMissing)
	}
	for _, u := range matches[:min(len(matches), maxEnvoyItems)] {
		d.ok("Envoy has a listener for upstream %s (%s)", name, envoyList(u.addresses))
		if len(u.missingRoutes) > 0 {
			d.found("Envoy has not received the route "+envoyList(u.missingRoutes), "Read the agent's log for a rejected update or an invalid discovery chain.")
		} else if len(u.clusters) == 0 {
			d.found("upstream "+name+" has no route to a cluster", "Read the agent's log for why it has closed the listener.")
		}
		for _, cluster := range u.clusters {
			d.checkCluster(ctx, cluster)
		}
	}
	if d.clusters > maxEnvoyItems {
		d.note("only %d of %d clusters were checked", maxEnvoyItems, d.clusters)
	}
}
