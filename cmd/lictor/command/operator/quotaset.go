package operator

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"lictor/cmd/lictor/cli"
	"lictor/internal/acl"
	"lictor/internal/acl/store"
	"lictor/internal/apiclient"
	"lictor/internal/quota"
)

// quotaCleanupTimeout limits the request that takes back a refused quota, which also runs after an interrupt.
const quotaCleanupTimeout = 15 * time.Second

// quotaFlags declares a flag for each field. The returned function copies the flags that were given into a quota.
func quotaFlags(fs *flag.FlagSet) (update func(*quota.Quota)) {
	var f quota.Quota
	fs.StringVar(&f.Description, "description", "", "Description of the quota.")
	fs.StringVar(&f.Mode, "mode", "", "enforce (the default for a new quota), or report to count and log without refusing.")
	fs.StringVar(&f.KeyPrefix, "key-prefix", "", "KV prefix for -max-keys and -max-bytes. Empty means all keys.")
	fs.Int64Var(&f.MaxKeys, "max-keys", 0, "Maximum number of keys.")
	fs.Func("max-bytes", "Maximum `size` of keys and values together, such as 1048576 or 10MiB.", func(s string) (err error) {
		f.MaxBytes, err = parseSize(s)
		return err
	})
	fs.StringVar(&f.ServicePrefix, "service-prefix", "", "Service name prefix for -max-instances. Empty means all services.")
	fs.Int64Var(&f.MaxInstances, "max-instances", 0, "Maximum number of service instances.")
	fs.StringVar(&f.AccessorID, "accessor-id", "", "Token for the rates and -max-blocking-queries. Empty or * means each token without its own quota.")
	fs.Float64Var(&f.MaxWriteRate, "max-write-rate", 0, "Maximum writes per second in the datacenter.")
	fs.Float64Var(&f.MaxReadRate, "max-read-rate", 0, "Maximum reads per second at each server.")
	fs.Int64Var(&f.MaxBlockingQueries, "max-blocking-queries", 0, "Maximum open blocking queries and streams at each server.")
	return func(q *quota.Quota) {
		given := givenFlags(fs)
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

// givenFlags returns the names of the flags on the command line.
func givenFlags(fs *flag.FlagSet) map[string]bool {
	given := map[string]bool{}
	fs.Visit(func(f *flag.Flag) { given[f.Name] = true })
	return given
}

// groupedDigits matches a size whose commas separate thousands.
var groupedDigits = regexp.MustCompile(`^[1-9]\d{0,2}(,\d{3})+(\.\d+)?\D*$`)

// parseSize parses the value of -max-bytes.
func parseSize(s string) (int64, error) {
	if strings.Contains(s, ",") && !groupedDigits.MatchString(s) { // ParseBytes would read 1,5GiB as 15GiB
		return 0, fmt.Errorf("expected a decimal point, as in 1.5GiB, got %q", s)
	}
	n, err := humanize.ParseBytes(s)
	roundedToNoLimit := n == 0 && strings.ContainsAny(s, "123456789")
	if err != nil || int64(n) < 0 || roundedToNoLimit {
		return 0, fmt.Errorf("expected a size such as 1048576 or 10MiB, got %q", s)
	}
	return int64(n), nil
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
		if q.LimitsTokens() && old == nil && q.AccessorID == "" {
			return cli.Failf("Quota %q does not exist: name a token with -accessor-id, or use -accessor-id='*' to limit every token", name)
		}
		prefixFlag, everything := prefixFlagOf(&q)
		newScope := old == nil || old.LimitsKeys() != q.LimitsKeys() || old.LimitsServices() != q.LimitsServices()
		if prefixFlag != "" && newScope && !givenFlags(fs)[prefixFlag] {
			err = setWithoutPrefix(ctx, cl, q, old)
			if err == nil {
				c.Warnf("Warning: without -%s, quota %s applies to %s\n", prefixFlag, name, everything)
			}
		} else {
			err = putQuota(ctx, cl, q)
		}
		if err != nil {
			return err
		}
		c.Printf("Quota %s set for %s in %s mode\n", name, quotaScope(&q), q.Mode)
		if q.LimitsTokens() {
			warnAboutTokens(ctx, c, cl, &q)
		}
		return nil
	}
}

func putQuota(ctx context.Context, cl *apiclient.Client, q quota.Quota) error {
	if err := cli.Send(ctx, cl, http.MethodPut, quotaPath+q.Name, q, nil); err != nil {
		return quotaError("setting the quota", err)
	}
	return nil
}

// prefixFlagOf returns the flag that sets the prefix of a size quota, and what an empty prefix matches. Both are empty for a token quota.
func prefixFlagOf(q *quota.Quota) (name, everything string) {
	switch {
	case q.LimitsKeys():
		return "key-prefix", "all keys"
	case q.LimitsServices():
		return "service-prefix", "all services"
	}
	return "", ""
}

// setWithoutPrefix sets a size quota whose prefix may have been forgotten, unless its limit is already reached. It first sets the
// quota in report mode, so that the servers measure the usage: the caller's token may not be allowed to read all keys or services.
// If the quota is refused, it puts back old, which may be nil.
func setWithoutPrefix(ctx context.Context, cl *apiclient.Client, q quota.Quota, old *quota.Status) error {
	if q.Mode == quota.Report { // it refuses no write
		return putQuota(ctx, cl, q)
	}
	trial := q
	trial.Mode = quota.Report
	if err := putQuota(ctx, cl, trial); err != nil {
		return err
	}
	refusal := checkNotFull(ctx, cl, &q)
	if refusal == nil {
		return putQuota(ctx, cl, q)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), quotaCleanupTimeout)
	defer cancel()
	var err error
	if old != nil {
		err = putQuota(ctx, cl, old.Quota)
	} else {
		err = cl.Call(ctx, apiclient.Request{Method: http.MethodDelete, Path: quotaPath + q.Name}, nil)
	}
	if err != nil {
		return cli.Failf("%w\nQuota %s may remain in report mode, because undoing it failed: %w", refusal, q.Name, err)
	}
	return refusal
}

// checkNotFull returns an error unless the stored quota is below all of its limits.
func checkNotFull(ctx context.Context, cl *apiclient.Client, q *quota.Quota) error {
	s, err := findQuota(ctx, cl, q.Name)
	if err != nil {
		return err
	}
	prefixFlag, everything := prefixFlagOf(q)
	advice := fmt.Sprintf("Check the quota's name and set -%[1]s=PREFIX, or use -%[1]s= to limit %[2]s", prefixFlag, everything)
	if s == nil {
		return cli.Failf("Quota %q was not set: its usage is unknown. %s", q.Name, advice)
	}
	for _, m := range s.Measures(s.Usage) {
		if m.Usage >= m.Limit {
			return cli.Failf("Quota %q was not set: without -%s it applies to %s, and %s is already reached (%s). %s",
				q.Name, prefixFlag, everything, m.Field, formatMeasure(m, " of "), advice)
		}
	}
	return nil
}

// warnAboutTokens warns if a token quota limits every token, or none. Call it only after the servers accepted the quota: they
// refuse a secret ID, which must not appear in a URL.
func warnAboutTokens(ctx context.Context, c *cli.Console, cl *apiclient.Client, q *quota.Quota) {
	if cmp.Or(q.AccessorID, "*") == "*" {
		if q.Mode == quota.Enforce {
			c.Warnf("Warning: a default limits every token that has no quota of its own, including management tokens and the anonymous token\n")
			c.Warnf("With Consul agents, it also limits their anti-entropy syncs and DNS\n")
		}
		return
	}
	if q.AccessorID == store.AnonymousID {
		return
	}
	err := cl.Get(ctx, "/v1/acl/token/"+strings.ToLower(q.AccessorID), nil, nil)
	status, responded := errors.AsType[*apiclient.Status](err)
	switch {
	case err == nil:
	case responded && strings.Contains(status.Text, acl.ErrNotFound.Error()): // as in Consul, a 403 like any other
		c.Warnf("Warning: no token in this datacenter has the accessor ID %s; check it with lictor acl token list\n", q.AccessorID)
	case responded && status.Code == http.StatusUnauthorized:
		c.Warnf("Warning: ACLs are disabled, so this quota limits nothing: all callers are the anonymous token %s\n", store.AnonymousID)
	default:
		c.Warnf("Warning: failed to check that a token has the accessor ID %s: %s\n", q.AccessorID, err)
	}
}
