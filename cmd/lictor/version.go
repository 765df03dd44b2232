package main

import (
	"context"
	"encoding/json"
	"flag"

	"lictor/cmd/lictor/cli"
)

// consulVersion is the Consul version that Lictor is compatible with and reports to clients.
const consulVersion = "1.21.4"

// protocols holds the supported protocol versions, in Consul's numbering.
type protocols struct{ Default, Min, Max int }

type versionReport struct {
	Version    string
	Revision   string
	Prerelease string
	BuildDate  string
	RPC        protocols

	LictorVersion string
}

// newVersion implements "lictor version".
func newVersion(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	format := fs.String("format", "pretty", "Output `format`: pretty or json.")
	return func(context.Context, []string) error { return writeVersion(c, *format) }
}

func writeVersion(c *cli.Console, format string) error {
	v := versionReport{Version: consulVersion, RPC: protocols{Default: 2, Min: 2, Max: 3}, LictorVersion: lictorVersion}
	v.Revision, v.BuildDate = revision()
	switch format {
	case "json":
		return json.NewEncoder(c.Out).Encode(v)
	case "pretty":
	default:
		return cli.Failf("Unknown format: %s", format)
	}
	c.Printf("Consul v%s (compatible; this is Lictor v%s)\n", v.Version, lictorVersion)
	if v.Revision != "" {
		c.Printf("Revision %s\n", v.Revision)
	}
	c.Printf("Build Date %s\n", v.BuildDate)
	c.Printf("Protocol %d spoken by default, understands %d to %d (agent will automatically use protocol >%d when speaking to compatible agents)\n",
		v.RPC.Default, v.RPC.Min, v.RPC.Max, v.RPC.Default)
	return nil
}
