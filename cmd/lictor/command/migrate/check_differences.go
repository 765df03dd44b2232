package migrate

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"lictor/agent/config"
	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
)

// behaviorDifferences names the objects that Lictor deliberately treats differently from Consul.
type behaviorDifferences struct {
	fastDeregistration []string // checks
	inMaintenance      []string // service instances
	withoutProtocol    []string // service-defaults
	invalidPolicies    []string // each with the reason
	defaultProtocol    string   // of proxy-defaults
}

// isFastDeregistration reports whether Consul raises this deregister_critical_service_after to its minimum of a minute.
func isFastDeregistration(after time.Duration) bool { return after > 0 && after < time.Minute }

func (d *behaviorDifferences) addCheck(row stateRow) {
	definition, _ := row["Definition"].(map[string]any)
	if isFastDeregistration(time.Duration(stateRow(definition).index("DeregisterCriticalServiceAfter"))) {
		d.fastDeregistration = append(d.fastDeregistration, row.join("/", "Node", "CheckID"))
	}
	if strings.HasPrefix(row.join("", "CheckID"), "_service_maintenance:") {
		d.inMaintenance = append(d.inMaintenance, row.join("/", "Node", "ServiceID"))
	}
}

func (d *behaviorDifferences) addPolicy(row stateRow) {
	if _, err := acl.ParseRules(row.join("", "Rules")); err != nil {
		d.invalidPolicies = append(d.invalidPolicies, fmt.Sprintf("%q (%.200s)", row.join("", "Name"), err))
	}
}

func (d *behaviorDifferences) addConfigEntry(row stateRow) error {
	entry := configentry.Entry{Kind: row.join("", "Kind"), Name: row.join("", "Name"), Text: row.join("", "Text")}
	if entry.Kind != configentry.ProxyDefaults && entry.Kind != configentry.ServiceDefaults {
		return nil
	}
	content, err := entry.Content()
	if err != nil {
		return fmt.Errorf("decode %s/%s: %w", entry.Kind, entry.Name, err)
	}
	switch content := content.(type) {
	case *configentry.ProxySettings:
		d.defaultProtocol = content.DefaultProtocol()
	case *configentry.ServiceSettings:
		if content.Protocol == "" {
			d.withoutProtocol = append(d.withoutProtocol, entry.Name)
		}
	}
	return nil
}

func (r *checkReport) checkDifferences(d behaviorDifferences) {
	for _, policy := range d.invalidPolicies {
		r.warn("Tokens can lose access, because Lictor takes the most restrictive reading of the ACL policy "+policy+".",
			"Correct its rules before the cutover. Of a repeated attribute, keep the last, which Consul 1.16 applies.")
	}
	r.warnOfFastDeregistration("in the catalog", d.fastDeregistration)
	reportNames(r.warn, d.inMaintenance, "Services are in maintenance mode, which a Lictor agent keeps when they are registered with replace-existing-checks",
		"If a deployment relies on that registration to end maintenance, make it call /v1/agent/service/maintenance too.")
	if d.defaultProtocol != "" && !strings.EqualFold(d.defaultProtocol, "tcp") {
		reportNames(r.warn, d.withoutProtocol, fmt.Sprintf("service-defaults entries without Protocol inherit %q from proxy-defaults in Lictor", d.defaultProtocol),
			"Set Protocol in each entry before the cutover.")
	}
}

func (r *checkReport) warnOfFastDeregistration(location string, checks []string) {
	reportNames(r.warn, checks, "Checks "+location+" have a deregister_critical_service_after below one minute",
		"Consul waits at least a minute, but a Lictor agent deregisters the service on time. "+
			`To keep Consul's timing, set check_deregister_interval_min = "1m" on the Lictor agents that run them.`)
}

// checkAgentChecks inspects the definitions of one agent's checks. The catalog need not have them.
func (r *checkReport) checkAgentChecks(c *config.Config) {
	if c.Internal.DeregisterMin >= time.Minute {
		return
	}
	names := fastDeregistrations(&catalog.ServiceDefinition{Checks: c.Checks.Checks})
	for _, service := range c.Checks.Services {
		names = append(names, fastDeregistrations(service)...)
	}
	r.warnOfFastDeregistration("in the configuration", names)
	if c.Node.DataDir == "" {
		return
	}
	names, err := persistedFastDeregistrations(filepath.Join(c.Node.DataDir, "checks"))
	r.warnOfFastDeregistration("registered with this agent", names)
	if err != nil {
		r.warn(fmt.Sprintf("Checks registered with this agent were not inspected: %v", err), "Run the command as the agent's user.")
	}
}

// fastDeregistrations names the affected checks of a service and its sidecar.
func fastDeregistrations(service *catalog.ServiceDefinition) (names []string) {
	for _, check := range append([]*catalog.CheckDefinition{service.Check}, service.Checks...) {
		if check != nil && isFastDeregistration(time.Duration(check.DeregisterCriticalServiceAfter)) {
			names = append(names, cmp.Or(check.ID, check.Name, "service:"+service.Identity()))
		}
	}
	if service.Connect != nil && service.Connect.SidecarService != nil {
		sidecar := *service.Connect.SidecarService
		sidecar.ID = service.Identity() + "-sidecar-proxy"
		names = append(names, fastDeregistrations(&sidecar)...)
	}
	return names
}

// persistedFastDeregistrations names the affected checks that an agent has stored in dir. It skips files that are not checks.
func persistedFastDeregistrations(dir string) (names []string, err error) {
	files, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, file := range files {
		if file.IsDir() {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, file.Name()))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // the agent is running
			return names, err
		}
		var stored struct {
			Check   struct{ CheckID string }
			ChkType struct{ DeregisterCriticalServiceAfter catalog.Duration }
		}
		if json.Unmarshal(text, &stored) == nil && isFastDeregistration(time.Duration(stored.ChkType.DeregisterCriticalServiceAfter)) {
			names = append(names, stored.Check.CheckID)
		}
	}
	return names, err
}
