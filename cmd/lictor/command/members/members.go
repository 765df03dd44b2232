// Package members implements the members, join, leave, force-leave and rtt commands.
package members

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// A listedMember is an element of /v1/agent/members.
type listedMember = cli.Verbatim[apiclient.Member]

// NewMembers implements "lictor members".
func NewMembers(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	detailed := fs.Bool("detailed", false, "Print all tags.")
	filter := fs.String("filter", "", "Filter `expression`, such as 'Tags.role == consul'.")
	segment := fs.String("segment", "_all", "List only members of this network `segment`.")
	status := fs.String("status", ".*", "List only members whose state matches this regular `expression`: alive, leaving, left or failed.")
	wan := fs.Bool("wan", false, "List the WAN pool: the servers of all datacenters.")
	return func(ctx context.Context, _ []string) error {
		state, err := regexp.Compile(*status)
		if err != nil {
			return cli.Failf("Failed to compile status regexp: %w", err)
		}
		q := url.Values{"segment": {*segment}}
		if *wan {
			q.Set("wan", "1")
		}
		if *filter != "" {
			q.Set("filter", *filter)
		}
		cl, err := report.Open(nil)
		if err != nil {
			return err
		}
		var members []listedMember
		if err := cl.Get(ctx, apiclient.MembersPath, q, &members); err != nil {
			return cli.Failf("Error retrieving members: %w", err)
		}
		defer c.ExplainList(cl, len(members) == 0)
		members = slices.DeleteFunc(members, func(m listedMember) bool { return !state.MatchString(m.Value.State()) })
		if len(members) == 0 {
			return cmp.Or[error](report.Print([]listedMember{}, func() {}), &cli.ExitError{Code: cli.ExitNoMatch})
		}
		slices.SortFunc(members, func(x, y listedMember) int {
			a, b := x.Value, y.Value
			return cmp.Or(cmp.Compare(a.Tags["dc"], b.Tags["dc"]), cmp.Compare(a.Segment(), b.Segment()), cmp.Compare(a.Name, b.Name))
		})
		table := memberTable
		if *detailed {
			table = detailedMembers
		}
		defer warnLeaderless(ctx, c, cl)
		return report.Print(members, func() { c.Columns(table(members)) })
	}
}

// warnLeaderless prints the voters' status if there is no leader. It uses standard error, because scripts parse the table,
// and prints nothing if the query fails.
func warnLeaderless(ctx context.Context, c *cli.Console, cl *apiclient.Client) {
	self, err := cl.Self(ctx)
	if err != nil {
		return
	}
	if self.Stats.Consul.Stalled == "true" { // the other servers may have a leader
		fmt.Fprintln(c.Err, "This server has stalled and is not applying the Raft log. Check its disk.")
		return
	}
	if self.Stats.Consul.NoLeader != nil {
		text := "There is no leader."
		if voters := self.Stats.VoterStatus(); voters != "" {
			text += " " + strings.ToUpper(voters[:1]) + voters[1:] + "."
		}
		fmt.Fprintln(c.Err, text)
	}
}

func memberTable(members []listedMember) [][]string {
	table := [][]string{{"Node", "Address", "Status", "Type", "Build", "Protocol", "DC", "Partition", "Segment"}}
	for _, listed := range members {
		m := listed.Value
		kind := m.Tags["role"]
		switch kind {
		case "consul":
			kind = "server"
		case "node":
			kind = "client"
		case "":
			kind = "unknown"
		}
		build, _, _ := strings.Cut(m.Tags["build"], ":")
		if build == "" {
			build = "< 0.3"
		}
		partition := cmp.Or(m.Tags["ap"], "default")
		table = append(table, []string{m.Name, m.Address(), m.State(), kind, build, m.Tags["vsn"], m.Tags["dc"], partition, m.Segment()})
	}
	return table
}

func detailedMembers(members []listedMember) [][]string {
	table := [][]string{{"Node", "Address", "Status", "Tags"}}
	for _, listed := range members {
		m := listed.Value
		tags := map[string]string{"ap": "default"}
		maps.Copy(tags, m.Tags)
		tags["segment"] = m.Segment()
		var all []string
		for _, k := range slices.Sorted(maps.Keys(tags)) {
			all = append(all, k+"="+tags[k])
		}
		table = append(table, []string{m.Name, m.Address(), m.State(), strings.Join(all, ",")})
	}
	return table
}
