package migrate

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/apiclient"
	"lictor/internal/mesh/configentry"
)

func TestCheckWarnsOfDeniesThatCoverPeers(t *testing.T) {
	const deny, west = `{"Name":"*","Action":"deny"}`, `{"Peer":"west"}`
	for name, c := range map[string]struct {
		consumers, sources, policy string
		warns                      bool
	}{
		"deny":                {west, deny, "allow", true},
		"denied path":         {west, `{"Name":"*","Permissions":[{"Action":"deny","HTTP":{"PathExact":"/"}}]}`, "allow", true},
		"one caller admitted": {west, deny + `,{"Name":"web","Peer":"west","Action":"allow"}`, "allow", true},
		"peer decided":        {west, deny + `,{"Name":"*","Peer":"west","Action":"allow"}`, "allow", false},
		"default deny":        {west, deny, "deny", false},
		"no export":           {"", deny, "allow", false},
		"named deny":          {west, `{"Name":"web","Action":"deny"}`, "allow", false},
	} {
		inv := inventoryOf(t,
			tableRow{"config-entries", &configentry.Entry{Kind: configentry.ExportedServices, Name: "default",
				Text: `{"Services":[{"Name":"api","Consumers":[` + c.consumers + `]}]}`}},
			tableRow{"config-entries", &configentry.Entry{Kind: configentry.ServiceIntentions, Name: "api", Text: `{"Sources":[` + c.sources + `]}`}})
		k := clusterCheck{checkReport: &checkReport{}, defaults: apiclient.DebugConfig{ACLDefaultPolicy: c.policy}}
		if k.checkPeerDenies(inv.peerDenies); (len(k.Warnings) > 0) != c.warns || len(k.Blockers) > 0 {
			t.Errorf("%s: warnings %v, blockers %v", name, k.Warnings, k.Blockers)
		}
	}
}

func TestImportedVirtualIPDoesNotHideTheLocalOne(t *testing.T) {
	local := tableRow{"virtual-ips", &catalog.VirtualIP{Service: "api", Number: 1}}
	imported := tableRow{"virtual-ips", &catalog.VirtualIP{Service: "api", Peer: "east", Number: 2}}
	id := objectID{"virtual-ips", "api"}
	if inventoryOf(t, local, imported).objects[id].digest != inventoryOf(t, local).objects[id].digest {
		t.Error("the virtual IP of the imported service replaced that of the local one")
	}
}
