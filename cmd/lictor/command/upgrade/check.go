// Package upgrade implements "lictor operator upgrade check". It holds the upgrade notes of each release, with the conditions under
// which they apply. The "Upgrading from" sections in docs/changelog are generated from them.
package upgrade

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/url"

	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/release"
)

// A Validator loads a configuration, and fails unless an agent could start with it.
type Validator func(config.Options) (*config.Loaded, error)

// NewCheck returns the constructor of "lictor operator upgrade check".
func NewCheck(validate Validator) func(*flag.FlagSet, *cli.Console) cli.RunFunc {
	return func(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
		r := c.ReportFlags(fs)
		var paths cli.List
		fs.Var(&paths, "config-file", "Agent configuration `file` to check. Can be repeated; all files must belong to one agent.")
		fs.Var(&paths, "config-dir", "Agent configuration `directory` to check. Can be repeated. Default: the settings that the running agent shows.")
		from := fs.String("from", "", "The `release` to upgrade from, such as 0.12.0. Default: the oldest release among the members.")
		return func(ctx context.Context, args []string) error {
			cl, err := r.Open(args)
			if err != nil {
				return err
			}
			if *from != "" && !(release.AtLeast(*from, release.Previous) && release.AtLeast(release.Current, *from)) {
				return cli.Failf("Invalid -from %q: name a release from %s to %s", *from, release.Previous, release.Current)
			}
			k, err := connect(func(path string, query url.Values) ([]byte, error) { return fetch(ctx, cl, path, query) })
			if err != nil {
				return cli.Failf("Error querying agent: %w", err)
			}
			if dc := r.Connection().Datacenter; dc != "" && dc != k.self.Config.Datacenter {
				return cli.Failf("The agent is in datacenter %q. To check %q, send the command to one of its agents.", k.self.Config.Datacenter, dc)
			}
			result := newReport(k)
			if len(paths) > 0 {
				result.checkFiles(k, validate, paths)
			}
			result.checkReleases(k, *from)
			result.checkServers(k)
			result.checkNotes(k)
			if err := cmp.Or(ctx.Err(), r.Print(result, func() { result.print(c) })); err != nil {
				return err
			}
			return result.exitError()
		}
	}
}

// checkFiles validates the configuration files, and makes them the configuration that the notes inspect.
func (r *report) checkFiles(k *cluster, validate Validator, paths []string) {
	loaded, err := validate(config.Options{Paths: paths})
	if err == nil {
		r.Files, r.ConfigWarnings = filesAccepted, append(r.ConfigWarnings, loaded.Warnings...)
		return
	}
	r.Files = filesRejected
	problems := config.Problems{{Text: err.Error()}}
	errors.As(err, &problems)
	for _, p := range problems {
		r.Blockers = append(r.Blockers, fmt.Sprintf("Lictor %s rejects the configuration: %s", release.Current, p))
	}
}

// checkReleases counts the members of each release, and chooses the starting point unless from is set.
func (r *report) checkReleases(k *cluster, from string) {
	members, err := k.members()
	oldest := k.release
	var older, newer []string
	for _, m := range members {
		r.Members[cmp.Or(m.Release, "unknown")]++
		switch {
		case m.Release == consul:
		case !release.AtLeast(m.Release, release.Previous):
			older = append(older, m.Name)
		case !release.AtLeast(release.Current, m.Release):
			newer = append(newer, m.Name)
		case !release.AtLeast(m.Release, oldest):
			oldest = m.Release
		}
	}
	if len(newer) > 0 {
		r.Blockers = append(r.Blockers, "These members run a later release than this binary, whose notes do not cover it: "+cli.QuoteNames(newer))
	}
	if len(older) > 0 {
		r.Blockers = append(r.Blockers, "Upgrade these members to "+release.Previous+" first: "+cli.QuoteNames(older))
	}
	r.From = cmp.Or(from, oldest)
	if err != nil && from == "" {
		r.From = release.Previous
		r.Unchecked = append(r.Unchecked, finding{ID: releasesID, Area: "Members", When: before,
			Text: "The oldest release is assumed to be " + release.Previous + ". If you know it, pass -from.", Error: err.Error()})
	}
}

// checkServers finds out whether a server can be restarted without an outage.
func (r *report) checkServers(k *cluster) {
	state, err := get[struct {
		Healthy          bool
		FailureTolerance int
		Servers          map[string]struct {
			Name    string
			Healthy bool
		}
	}](k, "/v1/operator/autopilot/state", nil)
	if err != nil {
		r.Unchecked = append(r.Unchecked, finding{ID: "servers", Area: "Servers", When: before,
			Text: "Make sure that all servers are healthy, and that the cluster can spare one.", Error: err.Error()})
		return
	}
	var unhealthy []string
	for _, s := range state.Servers {
		if !s.Healthy {
			unhealthy = append(unhealthy, s.Name)
		}
	}
	spare := state.Healthy && len(unhealthy) == 0 && state.FailureTolerance > 0
	r.CanSpareServer = &spare
	switch {
	case !state.Healthy || len(unhealthy) > 0:
		r.Blockers = append(r.Blockers, "Repair or remove the unhealthy servers first: "+cli.QuoteNames(unhealthy))
	case !spare:
		r.Blockers = append(r.Blockers, "Restarting a voter loses the quorum. Run at least three voters, or plan an outage.")
	}
}

// checkNotes sorts the notes of the releases after r.From by whether they apply.
func (r *report) checkNotes(k *cluster) {
	for _, step := range steps() {
		if release.AtLeast(r.From, step.to) {
			continue
		}
		for _, a := range step.areas {
			for _, n := range a.notes {
				r.add(k, finding{ID: n.id, Release: step.to, Area: a.title, When: n.when, Text: plainText(n.text)}, n.applies)
			}
		}
	}
}

func (r *report) add(k *cluster, f finding, applies predicate) {
	if applies == nil {
		r.Manual = append(r.Manual, f)
		return
	}
	triggers, err := applies(k)
	if f.Triggers = triggers; err != nil {
		f.Error = err.Error()
	}
	switch {
	case len(triggers) > 0:
		r.Applies = append(r.Applies, f)
	case err != nil:
		r.Unchecked = append(r.Unchecked, f)
	default:
		r.NotApplicable = append(r.NotApplicable, f.ID)
	}
}
