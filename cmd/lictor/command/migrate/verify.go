package migrate

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/textfile"
)

// Exit code 1 means that a command could not run.
const (
	exitFindings    = 2 // blockers or lost data
	exitUnconfirmed = 3 // a blocking step was not checked, or objects are missing that may have been deleted
)

// maxPrintedDifferences limits the text output.
const maxPrintedDifferences = 100

// verifySource selects the Consul side of the comparison.
type verifySource struct{ file, address, tokenFile string }

// NewVerify implements "lictor migrate verify".
func NewVerify(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := c.ReportFlags(fs)
	var source verifySource
	fs.StringVar(&source.file, "snapshot", "", "Compare with this Consul snapshot `file`.")
	fs.StringVar(&source.address, "consul-addr", "", "Compare with the live Consul cluster at this HTTP `address`. The TLS flags apply to both clusters.")
	fs.StringVar(&source.tokenFile, "consul-token-file", "", "Read the management token for -consul-addr from this `file`. Default: the token used for Lictor.")
	return func(ctx context.Context, args []string) error {
		cl, err := r.Open(args)
		if err != nil {
			return err
		}
		if (source.file == "") == (source.address == "") {
			return cli.Failf("Specify either -snapshot or -consul-addr")
		}
		consul, err := source.read(ctx, r.Connection())
		if err != nil {
			return cli.Failf("Error reading the Consul snapshot: %w", err)
		}
		if consul.imported == nil {
			return cli.Failf("The snapshot from %s is in Lictor's format, not Consul's", source.file+source.address)
		}
		lictor, err := fetchInventory(ctx, cl)
		if err != nil {
			return cli.Failf("Error reading a snapshot of the Lictor cluster: %w", err)
		}
		if lictor.imported != nil {
			return cli.Failf("The cluster at -http-addr has Consul servers: set -http-addr to an agent of the Lictor cluster")
		}
		report := compareInventories(consul, lictor)
		_, code := report.verdict()
		if err := r.Print(report, func() { report.print(c) }); err != nil || code == 0 {
			return err
		}
		return &cli.ExitError{Code: code}
	}
}

func (s verifySource) read(ctx context.Context, cn *cli.Connection) (*inventory, error) {
	if s.file != "" {
		file, err := os.Open(s.file)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		return readInventory(file)
	}
	if s.tokenFile != "" {
		token, err := textfile.Read(s.tokenFile)
		if err != nil {
			return nil, err
		}
		cn = cn.WithToken(strings.TrimSpace(string(token)))
	}
	cl, err := cn.WithAddress(s.address).Client()
	if err != nil {
		return nil, err
	}
	return fetchInventory(ctx, cl)
}

func (r *verifyReport) print(c *cli.Console) {
	table := [][]string{{"Kind", "Same", "Changed later", "Unconfirmed", "Lost"}}
	for _, kind := range slices.Sorted(maps.Keys(r.Counts)) {
		row := []string{kind}
		for _, result := range []string{resultSame, resultLater, resultUnconfirmed, resultLost} {
			row = append(row, strconv.Itoa(r.Counts[kind][result]))
		}
		table = append(table, row)
	}
	c.Columns(table)
	c.Printf("\n")
	for i, d := range r.Differences {
		if i == maxPrintedDifferences {
			c.Printf("... and %d more; use -format=json to list all\n", len(r.Differences)-i)
			break
		}
		if d.Name != "" {
			d.Kind += " " + strconv.Quote(d.Name)
		}
		c.Printf("%s %s: %s\n", strings.ToUpper(d.Result), d.Kind, d.Reason)
	}
	for _, warning := range r.Warnings {
		c.Printf("WARNING %s\n", warning)
	}
	summary, _ := r.verdict()
	c.Printf("%s\n", summary)
}

func (r *verifyReport) verdict() (summary string, exitCode int) {
	if n := r.total(resultLost); n > 0 {
		return fmt.Sprintf("Verification failed. Lost objects: %d.", n), exitFindings
	}
	if n := r.total(resultUnconfirmed); n > 0 {
		return fmt.Sprintf("Verification is inconclusive. Missing objects: %d. Check that each was deleted on purpose.", n), exitUnconfirmed
	}
	return "No lost data found.", 0
}
