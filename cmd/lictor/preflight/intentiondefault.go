package preflight

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/release"
	"lictor/internal/mesh/configentry"
)

// settingsComparison is the part of autopilot's state that compares the settings of the servers.
type settingsComparison struct {
	DifferingSettings []struct {
		Setting string
		Values  map[string]string // by node name
	}
	SettingsUnknown []string
}

// intentionDefaultsDiffer finds the servers that allow calls by default while others deny them. It cannot tell an omitted key from an
// explicit allow. Servers without a mesh report neither, and Consul servers compare no settings.
func intentionDefaultsDiffer(k *Cluster) ([]string, error) {
	servers, membersErr := k.memberNames(func(m Member) bool { return m.IsServer() && release.Valid(m.Release) })
	if len(servers) < 2 {
		return nil, membersErr
	}
	state, err := Get[settingsComparison](k, "/v1/operator/autopilot/state", nil)
	var allowing []string
	for _, d := range state.DifferingSettings {
		for _, name := range slices.Sorted(maps.Keys(d.Values)) {
			if d.Setting == "default_intention_policy" && d.Values[name] == configentry.Allow {
				allowing = append(allowing, name)
			}
		}
	}
	if len(state.SettingsUnknown) > 0 {
		err = cmp.Or(err, fmt.Errorf("the servers %s did not report their settings", cli.QuoteNames(state.SettingsUnknown)))
	}
	return found("servers that allow calls without an intention, while others deny them", allowing), cmp.Or(membersErr, err)
}

// ifOneOfSeveralServersDenies leaves the note to the operator, because a Consul server shows only its own settings.
func ifOneOfSeveralServersDenies(k *Cluster) ([]string, error) {
	if !k.running.ServerMode || k.intentionPolicy() != configentry.Deny {
		return nil, nil
	}
	return ifSeveralServers(k)
}
