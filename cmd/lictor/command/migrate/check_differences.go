package migrate

import (
	"fmt"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
)

// behaviorDifferences names the objects that Lictor deliberately treats differently from Consul.
type behaviorDifferences struct {
	inMaintenance   []string // service instances
	withoutProtocol []string // service-defaults
	invalidPolicies []string // each with the reason
	defaultProtocol string   // of proxy-defaults
}

func (d *behaviorDifferences) addCheck(row stateRow) {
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
	reportNames(r.warn, d.inMaintenance, "Services are in maintenance mode, which a Lictor agent keeps when they are registered with replace-existing-checks",
		"If a deployment relies on that registration to end maintenance, make it call /v1/agent/service/maintenance too.")
	if d.defaultProtocol != "" && !strings.EqualFold(d.defaultProtocol, "tcp") {
		reportNames(r.warn, d.withoutProtocol, fmt.Sprintf("service-defaults entries without Protocol inherit %q from proxy-defaults in Lictor", d.defaultProtocol),
			"Set Protocol in each entry before the cutover.")
	}
}
