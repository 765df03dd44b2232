package migrate

import (
	"encoding/json"
	"testing"

	"lictor/agent/config"
	"lictor/internal/mesh/configentry"
)

func TestCheckBlocksDefaultDenyWithoutACLs(t *testing.T) {
	files := func(policy, intentions string) *config.Config {
		return &config.Config{ACL: config.ACL{DefaultPolicy: policy}, Mesh: config.Mesh{Intentions: intentions}}
	}
	const deny = `"ACLResolverSettings": {"ACLDefaultPolicy": "deny"}`
	for name, c := range map[string]struct {
		running string
		files   *config.Config
		blocks  bool
	}{
		"running agent":       {deny, nil, true},
		"older agent":         {`"ACLDefaultPolicy": "deny"`, nil, true},
		"only in the files":   {"", files("deny", ""), true},
		"only in a flag":      {deny, files("allow", ""), true},
		"remedy in the files": {deny, files("deny", "deny"), false},
		"remedy in the agent": {deny + `, "DefaultIntentionPolicy": "deny"`, nil, false},
		"with ACLs":           {deny + `, "ACLsEnabled": true`, nil, false},
		"default allow":       {`"ACLDefaultPolicy": "allow"`, files("allow", ""), false},
	} {
		k := clusterCheck{checkReport: &checkReport{}, config: c.files}
		if err := json.Unmarshal([]byte("{"+c.running+"}"), &k.defaults); err != nil {
			t.Fatal(err)
		}
		if k.checkDefaultDeny(&inventory{}); len(k.Blockers) > 0 {
			t.Errorf("%s: blocked without proxies", name)
		}
		if k.checkDefaultDeny(&inventory{proxyNodes: []string{"n1"}}); (len(k.Blockers) > 0) != c.blocks {
			t.Errorf("%s: blockers %v", name, k.Blockers)
		}
	}
}

func TestCheckAcceptsDefaultDenyThatDecidesNothing(t *testing.T) {
	intentions := func(destination, source string) tableRow {
		return tableRow{"config-entries", &configentry.Entry{Kind: configentry.ServiceIntentions, Name: destination, Text: `{"Sources":[{` + source + `}]}`}}
	}
	const everyone = `"Name":"*","Action":"deny"`
	for name, c := range map[string]struct {
		rows   []tableRow
		blocks bool
	}{
		"all traffic":     {[]tableRow{intentions("*", everyone), intentions("api", `"Name":"web","Action":"allow"`)}, false},
		"one destination": {[]tableRow{intentions("api", everyone)}, true},
		"one source":      {[]tableRow{intentions("*", `"Name":"web","Action":"deny"`)}, true},
		"one peer":        {[]tableRow{intentions("*", everyone+`,"Peer":"east"`)}, true},
		"permissions": {[]tableRow{intentions("*", everyone),
			intentions("api", `"Name":"web","Permissions":[{"Action":"allow","HTTP":{"PathExact":"/"}}]`)}, true},
	} {
		inv := inventoryOf(t, c.rows...)
		inv.proxyNodes = []string{"n1"}
		k := clusterCheck{checkReport: &checkReport{}, defaults: agentDefaults{ACLDefaultPolicy: "deny"}}
		if k.checkDefaultDeny(inv); (len(k.Blockers) > 0) != c.blocks {
			t.Errorf("%s: blockers %v", name, k.Blockers)
		}
	}
}
