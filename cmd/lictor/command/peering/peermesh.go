package peering

import (
	"context"
	"flag"
	"slices"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/peering"
)

// meshReadTimeout keeps a cluster without a leader from delaying a deletion for the sake of a warning.
const meshReadTimeout = 2 * time.Second

// meshSwitch is the -mesh flag of generate-token and establish.
type meshSwitch struct{ cli.Optional[bool] }

func meshFlag(fs *flag.FlagSet) *meshSwitch {
	m := new(meshSwitch)
	fs.Var(cli.BoolValue(&m.Optional), "mesh", "Carry service mesh traffic, if the peer turns it on too. "+
		"Default: the peering's current value, or true for a new one if the mesh is enabled.")
	return m
}

// addTo puts the flag into a request body if it was given.
func (m *meshSwitch) addTo(form map[string]any) map[string]any {
	if m.IsSet {
		form["Mesh"] = m.Value
	}
	return form
}

// hasMesh reports whether this cluster has turned mesh traffic on for a peer.
func hasMesh(ctx context.Context, cl *apiclient.Client, name string) (bool, error) {
	var all []peering.Peering
	err := cl.Get(ctx, "/v1/peerings", nil, &all)
	return slices.ContainsFunc(all, func(p peering.Peering) bool { return p.Mesh && strings.EqualFold(p.Name, name) }), err
}

// watchMeshDeletion returns a function to call once a peering is deleted. It warns if the peering had mesh traffic turned on.
func watchMeshDeletion(ctx context.Context, c *cli.Console, cl *apiclient.Client, name string) (warn func()) {
	ctx, cancel := context.WithTimeout(ctx, meshReadTimeout)
	defer cancel()
	on, _ := hasMesh(ctx, cl, name) // the deletion reports its own errors
	return func() {
		if on {
			c.Warnf("Warning: intentions and exports that name the peer %q remain, and apply to the next peer of that name. "+
				"Remove them from the service-intentions and exported-services entries.\n", name)
		}
	}
}

// meshState says whether a peering carries mesh traffic.
func meshState(p *peering.Peering) string {
	switch {
	case !p.Mesh:
		return "off"
	case !p.PeerMesh:
		return "waiting for the peer"
	}
	return "on"
}

// addMeshColumn extends the table of "peering list", but only if a peering has mesh traffic turned on: scripts parse the columns.
func addMeshColumn(table [][]string, all []peering.Peering) {
	if !slices.ContainsFunc(all, func(p peering.Peering) bool { return p.Mesh }) {
		return
	}
	table[0] = append(table[0], "Mesh")
	for i := range all {
		table[i+1] = append(table[i+1], meshState(&all[i]))
	}
}
