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

	"github.com/dustin/go-humanize"

	"lictor/cmd/lictor/cli"
	"lictor/cmd/lictor/client"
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
	if client.NotFound(err) {
		return cli.Failf("The agent does not support quotas: upgrade it, or use -http-addr to reach a newer agent")
	}
	return cli.Failf("Error %s: %w", action, err)
}

func listQuotas(ctx context.Context, cl *client.Client) (all []quota.Status, err error) {
	if err := cl.Get(ctx, quotaPath, nil, &all); err != nil {
		return nil, quotaError("reading quotas", err)
	}
	return all, nil
}

// findQuota returns nil if the quota does not exist.
func findQuota(ctx context.Context, cl *client.Client, name string) (*quota.Status, error) {
	all, err := listQuotas(ctx, cl)
	for i := range all {
		if all[i].Name == name {
			return &all[i], nil
		}
	}
	return nil, err
}

// quotaFlags declares a flag for each field. The returned function copies the flags that were given into a quota.
func quotaFlags(fs *flag.FlagSet) (update func(*quota.Quota)) {
	var f quota.Quota
	fs.StringVar(&f.Description, "description", "", "Description of the quota.")
	fs.StringVar(&f.Mode, "mode", "", "enforce (the default for a new quota), or report to count and log without refusing.")
	fs.StringVar(&f.KeyPrefix, "key-prefix", "", "KV prefix for -max-keys and -max-bytes. Empty means all keys.")
	fs.Int64Var(&f.MaxKeys, "max-keys", 0, "Maximum number of keys.")
	fs.Func("max-bytes", "Maximum `size` of keys and values together, such as 1048576 or 10MiB.", func(s string) error {
		n, err := humanize.ParseBytes(s)
		if f.MaxBytes = int64(n); err != nil || f.MaxBytes < 0 {
			return fmt.Errorf("expected a size such as 1048576 or 10MiB, got %q", s)
		}
		return nil
	})
	fs.StringVar(&f.ServicePrefix, "service-prefix", "", "Service name prefix for -max-instances. Empty means all services.")
	fs.Int64Var(&f.MaxInstances, "max-instances", 0, "Maximum number of service instances.")
	fs.StringVar(&f.AccessorID, "accessor-id", "", "Token for the rates and -max-blocking-queries. Empty or * means each token without its own quota.")
	fs.Float64Var(&f.MaxWriteRate, "max-write-rate", 0, "Maximum writes per second in the datacenter.")
	fs.Float64Var(&f.MaxReadRate, "max-read-rate", 0, "Maximum reads per second at each server.")
	fs.Int64Var(&f.MaxBlockingQueries, "max-blocking-queries", 0, "Maximum open blocking queries and streams at each server.")
	return func(q *quota.Quota) {
		given := map[string]bool{}
		fs.Visit(func(f *flag.Flag) { given[f.Name] = true })
		setIf(given["description"], &q.Description, f.Description)
		setIf(given["mode"], &q.Mode, f.Mode)
		setIf(given["key-prefix"], &q.KeyPrefix, strings.TrimPrefix(f.KeyPrefix, "/"))
		setIf(given["max-keys"], &q.MaxKeys, f.MaxKeys)
		setIf(given["max-bytes"], &q.MaxBytes, f.MaxBytes)
		setIf(given["service-prefix"], &q.ServicePrefix, f.ServicePrefix)
		setIf(given["max-instances"], &q.MaxInstances, f.MaxInstances)
		setIf(given["accessor-id"], &q.AccessorID, f.AccessorID)
		setIf(given["max-write-rate"], &q.MaxWriteRate, f.MaxWriteRate)
		setIf(given["max-read-rate"], &q.MaxReadRate, f.MaxReadRate)
		setIf(given["max-blocking-queries"], &q.MaxBlockingQueries, f.MaxBlockingQueries)
	}
}

func setIf[T any](given bool, field *T, value T) {
	if given {
		*field = value
	}
}

// NewQuotaSet implements "lictor quota set".
func NewQuotaSet(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn, update := c.ClientFlags(fs), quotaFlags(fs)
	return func(ctx context.Context, args []string) error {
		name, err := quotaName(args)
		if err != nil {
			return err
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		old, err := findQuota(ctx, cl, name)
		if err != nil {
			return err
		}
		q := quota.Quota{Name: name, Mode: quota.Enforce}
		if old != nil {
			q = old.Quota
		}
		update(&q)
		if err := q.Validate(); err != nil {
			return cli.Failf("%w", err)
		}
		if limitsTokens := !q.LimitsKeys() && !q.LimitsServices(); limitsTokens && old == nil && q.AccessorID == "" {
			return cli.Failf("Quota %q does not exist: name a token with -accessor-id, or use -accessor-id='*' to limit every token", name)
		} else if limitsTokens && cmp.Or(q.AccessorID, "*") == "*" && q.Mode == quota.Enforce {
			c.Warnf("Warning: a default also limits the tokens of agents and DNS, unless they have their own quota\n")
		}
		defer c.WatchRollback(ctx, cl)()
		if err := cli.Send(ctx, cl, http.MethodPut, quotaPath+name, q, nil); err != nil {
			return quotaError("setting the quota", err)
		}
		c.Printf("Quota %s set for %s in %s mode\n", name, quotaScope(&q), q.Mode)
		return nil
	}
}

// NewQuotaDelete implements "lictor quota delete".
func NewQuotaDelete(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	return func(ctx context.Context, args []string) error {
		cl, s, err := openQuota(ctx, cn.Client, args)
		if err != nil {
			return err
		}
		if err := cl.Call(ctx, client.Request{Method: http.MethodDelete, Path: quotaPath + s.Name}, nil); err != nil {
			return quotaError("deleting the quota", err)
		}
		c.Printf("Quota %s deleted\n", s.Name)
		return nil
	}
}

// openQuota returns the existing quota that args names.
func openQuota(ctx context.Context, open func() (*client.Client, error), args []string) (*client.Client, *quota.Status, error) {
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
		_, s, err := openQuota(ctx, func() (*client.Client, error) { return r.Open(nil) }, args)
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
