package operator

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/quota"
)

const quotaPath = "/v1/operator/quota/"

func quotaName(args []string) (string, error) {
	if len(args) != 1 || args[0] == "" {
		return "", cli.Usagef("Expected one quota name after the flags")
	}
	return args[0], nil
}

// quotaError wraps the error of a request to which only an agent without quotas responds 404.
func quotaError(action string, err error) error {
	if apiclient.NotFound(err) {
		return cli.Failf("The agent does not support quotas: use -http-addr to reach a Lictor agent")
	}
	return cli.Failf("Error %s: %w", action, err)
}

func listQuotas(ctx context.Context, cl *apiclient.Client) (all []quota.Status, err error) {
	if err := cl.Get(ctx, quotaPath, nil, &all); err != nil {
		return nil, quotaError("reading quotas", err)
	}
	return all, nil
}

// findQuota returns nil if the quota does not exist.
func findQuota(ctx context.Context, cl *apiclient.Client, name string) (*quota.Status, error) {
	all, err := listQuotas(ctx, cl)
	for i := range all {
		if all[i].Name == name {
			return &all[i], nil
		}
	}
	return nil, err
}

// NewQuotaDelete implements "lictor quota delete".
func NewQuotaDelete(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	return func(ctx context.Context, args []string) error {
		cl, s, err := openQuota(ctx, cn.Client, args)
		if err != nil {
			return err
		}
		if err := cl.Call(ctx, apiclient.Request{Method: http.MethodDelete, Path: quotaPath + s.Name}, nil); err != nil {
			return quotaError("deleting the quota", err)
		}
		c.Printf("Quota %s deleted\n", s.Name)
		return nil
	}
}

// openQuota returns the existing quota that args names.
func openQuota(ctx context.Context, open func() (*apiclient.Client, error), args []string) (*apiclient.Client, *quota.Status, error) {
	name, err := quotaName(args)
	if err != nil {
		return nil, nil, err
	}
	cl, err := open()
	if err != nil {
		return nil, nil, err
	}
	s, err := findQuota(ctx, cl, name)
	if s == nil && err == nil {
		err = cli.Failf("Quota %q not found", name)
	}
	return cl, s, err
}

// NewQuotaRead implements "lictor quota read".
func NewQuotaRead(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := c.ReportFlags(fs)
	return func(ctx context.Context, args []string) error {
		_, s, err := openQuota(ctx, func() (*apiclient.Client, error) { return r.Open(nil) }, args)
		if err != nil {
			return err
		}
		return r.Print(s, func() {
			rows := [][]string{{"Name:", s.Name}}
			if s.Description != "" {
				rows = append(rows, []string{"Description:", cli.Printable(s.Description)})
			}
			rows = append(rows, []string{"Applies to:", quotaScope(&s.Quota)}, []string{"Mode:", s.Mode})
			for _, m := range s.Measures(s.Usage) {
				rows = append(rows, []string{m.Field + ":", formatMeasure(m, " of ")})
			}
			c.Columns(append(rows, []string{"Used:", formatUtilization(s)}, []string{"Exceeded:", strconv.FormatInt(s.Exceeded, 10)}))
		})
	}
}

// NewQuotaList implements "lictor quota list".
func NewQuotaList(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := c.ReportFlags(fs)
	return func(ctx context.Context, args []string) error {
		cl, err := r.Open(args)
		if err != nil {
			return err
		}
		all, err := listQuotas(ctx, cl)
		if err != nil {
			return err
		}
		return r.Print(all, func() {
			if len(all) == 0 {
				c.Printf("No quotas\n")
				return
			}
			rows := [][]string{{"Name", "Applies to", "Mode", "Usage", "Exceeded", "Used"}}
			for _, s := range all {
				var usage []string
				for _, m := range s.Measures(s.Usage) {
					usage = append(usage, m.Label+" "+formatMeasure(m, "/"))
				}
				rows = append(rows, []string{s.Name, quotaScope(&s.Quota), s.Mode, strings.Join(usage, ", "), strconv.FormatInt(s.Exceeded, 10), formatUtilization(&s)})
			}
			c.Columns(rows)
		})
	}
}

func quotaScope(q *quota.Quota) string {
	switch {
	case q.LimitsKeys():
		return "keys " + cli.Printable(q.KeyPrefix) + "*"
	case q.LimitsServices():
		return "services " + cli.Printable(q.ServicePrefix) + "*"
	case cmp.Or(q.AccessorID, "*") == "*":
		return "each token"
	}
	return "token " + q.AccessorID
}

func formatMeasure(m quota.Measure, separator string) string {
	if m.Field == "MaxBytes" {
		return cli.Bytes(int64(m.Usage)) + separator + cli.Bytes(int64(m.Limit))
	}
	return strconv.FormatFloat(m.Usage, 'f', -1, 64) + separator + strconv.FormatFloat(m.Limit, 'f', -1, 64)
}

func formatUtilization(s *quota.Status) string {
	percent := fmt.Sprintf("%.0f%%", math.Floor(s.Utilization*100+1e-9)) // 0.29*100 is just below 29
	switch {
	case s.Utilization >= 1:
		return percent + " (full)"
	case s.Utilization >= quota.WarnAt:
		return percent + " (nearly full)"
	}
	return percent
}
