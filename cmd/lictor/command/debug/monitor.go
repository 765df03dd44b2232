package debug

import (
	"context"
	"flag"
	"io"
	"net/http"
	"net/url"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// NewMonitor implements "lictor monitor".
func NewMonitor(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	level := fs.String("log-level", "INFO", "Print messages of this `level` and above: trace, debug, info, warn or err.")
	asJSON := fs.Bool("log-json", false, "Print each message as a line of JSON.")
	return func(ctx context.Context, _ []string) error {
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		err = copyLog(ctx, cl, logRequest{to: c.Out, level: *level, json: *asJSON})
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return cli.Failf("Error starting monitor: %w", err)
		}
		c.Warnf("The agent closed the log stream. It may have stopped.\n")
		return nil
	}
}

type logRequest struct {
	to    io.Writer
	level string
	json  bool
}

// copyLog streams the agent's log until ctx is canceled or the agent closes the stream.
func copyLog(ctx context.Context, cl *apiclient.Client, l logRequest) error {
	q := url.Values{"loglevel": {l.level}}
	if l.json {
		q.Set("logjson", "true")
	}
	res, err := cl.Do(ctx, apiclient.Request{Method: http.MethodGet, Path: "/v1/agent/monitor", Query: q})
	if err != nil {
		return err
	}
	defer res.Body.Close()
	_, err = io.Copy(l.to, res.Body)
	return err
}
