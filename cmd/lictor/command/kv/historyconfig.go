package kv

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/kv/history"
	"lictor/kv/revision"
)

const settingsPath = "/v1/kv-history/settings"

// openPrefix returns an API client and the prefix in the only argument. It rejects "", which may be an unset shell variable.
func openPrefix(cn *cli.Connection, args []string) (*apiclient.Client, string, error) {
	if len(args) != 1 || args[0] == "" {
		return nil, "", cli.Failf("Error! Expected one PREFIX argument; use / for all keys")
	}
	if err := refuseParent(args); err != nil {
		return nil, "", err
	}
	cl, err := cn.Client()
	return cl, strings.TrimPrefix(args[0], "/"), err
}

// NewHistoryEnable implements "lictor kv history-config enable".
func NewHistoryEnable(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	var s revision.Setting
	// An omitted limit is sent as zero, and the leader fills in the stored value.
	const omitted = " Default: unchanged, or %v for a new prefix."
	fs.IntVar(&s.MaxRevisions, "max-revisions", 0,
		fmt.Sprintf("Maximum `number` of revisions per key, including the current one."+omitted, history.DefaultMaxRevisions))
	fs.StringVar(&s.MaxAge, "max-age", "",
		fmt.Sprintf("Retain a replaced or deleted value for this `duration`."+omitted, history.DefaultMaxAge))
	fs.Int64Var(&s.MaxBytes, "max-bytes", 0,
		fmt.Sprintf("Maximum size of all revisions under the prefix, in `bytes`."+omitted, history.DefaultMaxBytes))
	return func(ctx context.Context, args []string) error {
		cl, prefix, err := openPrefix(cn, args)
		if err != nil {
			return err
		}
		s.Prefix = prefix
		if err := cl.Put(ctx, prefixPath(settingsPath, prefix), nil, s); err != nil {
			return historyError("enabling KV history", err)
		}
		c.Printf("Success! Enabled KV history for prefix: %s\n", args[0])
		return nil
	}
}

// NewHistoryDisable implements "lictor kv history-config disable".
func NewHistoryDisable(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	return func(ctx context.Context, args []string) error {
		cl, prefix, err := openPrefix(cn, args)
		if err != nil {
			return err
		}
		var settings []revision.Setting
		if err := cl.Get(ctx, settingsPath, nil, &settings); err != nil {
			return historyError("reading KV history settings", err)
		}
		if err := cl.Call(ctx, apiclient.Request{Method: http.MethodDelete, Path: prefixPath(settingsPath, prefix)}, nil); err != nil {
			return cli.Failf("Error disabling KV history: %w", err)
		}
		c.Printf("Success! Removed the KV history setting and revisions of prefix: %s\n", args[0])
		for _, s := range settings {
			if s.Prefix != prefix && (strings.HasPrefix(prefix, s.Prefix) || strings.HasPrefix(s.Prefix, prefix)) {
				c.Warnf("Warning: the setting for prefix %q still records keys under %q\n", s.Prefix, prefix)
			}
		}
		return nil
	}
}

// NewHistoryList implements "lictor kv history-config list".
func NewHistoryList(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	return func(ctx context.Context, args []string) error {
		cl, err := report.Open(args)
		if err != nil {
			return err
		}
		var settings []revision.Setting
		if err := cl.Get(ctx, settingsPath, nil, &settings); err != nil {
			return historyError("reading KV history settings", err)
		}
		defer c.ExplainList(cl, len(settings) == 0)
		rows := [][]string{{"Prefix", "MaxRevisions", "MaxAge", "MaxBytes", "Bytes", "Held", "Evicted"}}
		for _, s := range settings {
			usage := []string{"-", "-", "-"}
			if u := s.Usage; u != nil {
				usage = []string{fmt.Sprint(u.Bytes), fmt.Sprint(u.HeldBytes), fmt.Sprint(u.Evicted)}
				if u.Evicted > 0 {
					c.Warnf("Warning: the byte limit of prefix %q last evicted revisions at %s; raise -max-bytes to keep more\n", "/"+s.Prefix, shortTime(u.LastEviction))
				}
			}
			rows = append(rows, append([]string{"/" + s.Prefix, fmt.Sprint(s.MaxRevisions), s.MaxAge, fmt.Sprint(s.MaxBytes)}, usage...))
		}
		return report.Print(settings, func() { c.Columns(rows) })
	}
}
