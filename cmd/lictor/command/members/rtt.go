package members

import (
	"context"
	"flag"
	"math"
	"slices"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// nodeCoordinate is a node's entry in the coordinate API.
type nodeCoordinate struct {
	Node  string
	Coord *coordinate
}

// coordinate is a network coordinate. Distances are round-trip times in seconds.
type coordinate struct {
	Vec                []float64
	Adjustment, Height float64
}

// distance estimates the round-trip time between two nodes, in seconds.
func (a *coordinate) distance(b *coordinate) float64 {
	sum := 0.0
	for i := range a.Vec {
		sum += (a.Vec[i] - b.Vec[i]) * (a.Vec[i] - b.Vec[i])
	}
	raw := math.Sqrt(sum) + a.Height + b.Height
	if adjusted := raw + a.Adjustment + b.Adjustment; adjusted > 0 {
		return adjusted
	}
	return raw
}

// NewRTT implements "lictor rtt".
func NewRTT(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	wan := fs.Bool("wan", false, "Use WAN coordinates. Specify servers as NODE.DATACENTER.")
	return func(ctx context.Context, args []string) error {
		if len(args) < 1 || len(args) > 2 {
			return cli.Usagef("One or two node names must be specified")
		}
		cl, err := report.Open(nil)
		if err != nil {
			return err
		}
		fetch, kind := lanCoordinates, "LAN"
		if *wan {
			fetch, kind = wanCoordinates, "WAN"
			if slices.ContainsFunc(args, func(name string) bool { return !strings.Contains(name, ".") }) {
				return cli.Failf("Node names must be specified as <node name>.<datacenter> with -wan")
			}
		}
		if len(args) == 1 {
			if err := report.Connection().RequireOwnDatacenter(ctx); err != nil {
				return err
			}
			local, err := localName(ctx, cl, *wan)
			if err != nil {
				return err
			}
			args = append(args, local)
		}
		coordinates, err := fetch(ctx, cl)
		if err != nil {
			return cli.Failf("Error getting coordinates: %w", err)
		}
		a, b := findCoordinate(coordinates, args[0]), findCoordinate(coordinates, args[1])
		if a == nil || b == nil && *wan { // With -wan, Consul names the first node whichever is missing.
			return cli.Failf("Could not find a coordinate for node %q", args[0])
		}
		if b == nil {
			return cli.Failf("Could not find a coordinate for node %q", args[1])
		}
		if len(a.Vec) != len(b.Vec) {
			return cli.Failf("The coordinates of %q and %q cannot be compared", args[0], args[1])
		}
		estimate := struct {
			Nodes        []string
			WAN          bool
			Milliseconds float64
		}{args, *wan, 1000 * a.distance(b)}
		return report.Print(estimate, func() {
			c.Printf("Estimated %s <-> %s rtt: %.3f ms (using %s coordinates)\n", args[0], args[1], estimate.Milliseconds, kind)
		})
	}
}

// findCoordinate looks up a node in any letter case, but prefers the exact spelling. It returns nil if there is none.
func findCoordinate(coordinates map[string]*coordinate, node string) *coordinate {
	found := coordinates[node]
	for name, c := range coordinates {
		if found == nil && strings.EqualFold(name, node) {
			found = c
		}
	}
	return found
}

func localName(ctx context.Context, cl *apiclient.Client, wan bool) (string, error) {
	self, err := cl.Self(ctx)
	if err != nil {
		return "", cli.Failf("Unable to look up agent info: %w", err)
	}
	if wan {
		return self.Config.NodeName + "." + self.Config.Datacenter, nil
	}
	return self.Config.NodeName, nil
}

// lanCoordinates returns the LAN coordinates by node name.
func lanCoordinates(ctx context.Context, cl *apiclient.Client) (map[string]*coordinate, error) {
	var nodes []nodeCoordinate
	err := cl.Get(ctx, "/v1/coordinate/nodes", nil, &nodes)
	coordinates := map[string]*coordinate{}
	for _, p := range nodes {
		coordinates[p.Node] = p.Coord
	}
	return coordinates, err
}

// wanCoordinates returns the WAN coordinates by node.datacenter.
func wanCoordinates(ctx context.Context, cl *apiclient.Client) (map[string]*coordinate, error) {
	var datacenters []struct {
		Datacenter  string
		Coordinates []nodeCoordinate
	}
	err := cl.Get(ctx, "/v1/coordinate/datacenters", nil, &datacenters)
	coordinates := map[string]*coordinate{}
	for _, dc := range datacenters {
		for _, p := range dc.Coordinates {
			coordinates[p.Node+"."+dc.Datacenter] = p.Coord
		}
	}
	return coordinates, err
}
