package migrate

import (
	"context"
	"flag"

	"lictor/cmd/lictor/cli"
)

// A finding is one obstacle to a migration.
type finding struct{ Problem, Remedy string }

// A checkReport is the output of migrate check.
type checkReport struct {
	Blockers, Warnings []finding
	Unchecked          []finding // steps that can block, and whose data could not be read
	Notes              []string  // steps whose need no data can show
}

func (r *checkReport) block(problem, remedy string) {
	r.Blockers = append(r.Blockers, finding{problem, remedy})
}

func (r *checkReport) warn(problem, remedy string) {
	r.Warnings = append(r.Warnings, finding{problem, remedy})
}

// NewCheck implements "lictor migrate check".
func NewCheck(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := c.ReportFlags(fs)
	var paths cli.List
	fs.Var(&paths, "config-file", "Consul configuration `file` to check. Can be repeated; all files must belong to one agent.")
	fs.Var(&paths, "config-dir", "Consul configuration `directory` to check. Can be repeated.")
	return func(ctx context.Context, args []string) error {
		cl, err := r.Open(args)
		if err != nil {
			return err
		}
		report := &checkReport{Blockers: []finding{}, Warnings: []finding{}, Unchecked: []finding{}, Notes: []string{}}
		check := &clusterCheck{checkReport: report, client: cl}
		files := report.checkConfig(paths)
		if files != nil {
			check.config = files.Config
		}
		if err = check.run(ctx); err == nil {
			err = check.checkNotes(ctx, files)
		}
		if err != nil {
			return cli.Failf("Error querying the Consul agent: %w", err)
		}
		check.checkSandbox(paths)
		if err := r.Print(report, func() { report.print(c) }); err != nil {
			return err
		}
		return report.exitError()
	}
}

func (r *checkReport) exitError() error {
	switch {
	case len(r.Blockers) > 0:
		return &cli.ExitError{Code: exitFindings}
	case len(r.Unchecked) > 0:
		return &cli.ExitError{Code: exitUnconfirmed}
	}
	return nil
}

func (r *checkReport) print(c *cli.Console) {
	for _, f := range r.Blockers {
		c.Printf("BLOCKER %s\n    fix: %s\n", cli.Printable(f.Problem), f.Remedy)
	}
	for _, f := range r.Unchecked {
		c.Printf("NOT CHECKED %s\n    fix: %s\n", cli.Printable(f.Problem), f.Remedy)
	}
	for _, f := range r.Warnings {
		c.Printf("WARNING %s\n    fix: %s\n", cli.Printable(f.Problem), f.Remedy)
	}
	for _, note := range r.Notes {
		c.Printf("NOTE %s\n", note)
	}
	c.Printf("Blockers: %d. Warnings: %d. Not checked: %d.\n", len(r.Blockers), len(r.Warnings), len(r.Unchecked))
}
