// Package debug implements the debug, monitor and info commands.
package debug

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
)

// debugTargets lists the values of -capture.
const debugTargets = "agent host members metrics logs pprof"

// Shorter periods leave a slow agent no time to respond.
const (
	minDebugDuration = 10 * time.Second
	minDebugInterval = 5 * time.Second
)

type debugOptions struct {
	capture            cli.List
	duration, interval time.Duration
	output             string
	since              string
	archive            bool
}

// NewDebug implements "lictor debug".
func NewDebug(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	var o debugOptions
	fs.BoolVar(&o.archive, "archive", true, "Write a .tar.gz archive instead of a directory.")
	fs.Var(&o.capture, "capture", "Capture `target`: "+strings.Join(strings.Fields(debugTargets), ", ")+". May be repeated. Default: all.")
	fs.DurationVar(&o.duration, "duration", 2*time.Minute, "Total capture `duration`, at least 10s.")
	fs.DurationVar(&o.interval, "interval", 30*time.Second, "The `duration` between metric and profile samples, at least 5s.")
	fs.StringVar(&o.output, "output", "", "Output `path`, without .tar.gz. Default: consul-debug-TIMESTAMP.")
	fs.StringVar(&o.since, "since", "", "Include the agent's log files from this past `duration`, such as 72h or 3d. The files must be on this host.")
	return func(ctx context.Context, args []string) error {
		if err := cli.NoArguments(args); err != nil {
			return err
		}
		if err := o.complete(); err != nil {
			return err
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		b := &bundle{options: o, client: cl, console: c}
		return b.record(ctx)
	}
}

// complete applies defaults and validates the options.
func (o *debugOptions) complete() error {
	targets := strings.Fields(debugTargets)
	if len(o.capture) == 0 {
		o.capture = targets
	}
	for i, target := range o.capture {
		if target == "cluster" { // legacy name
			o.capture[i] = "members"
			continue
		}
		if !slices.Contains(targets, target) {
			return cli.Failf("Unknown capture target %q: valid targets are %s", target, strings.Join(targets, ", "))
		}
	}
	switch {
	case o.duration < minDebugDuration:
		return cli.Failf("-duration is %s: it must be at least %s", o.duration, minDebugDuration)
	case o.interval < minDebugInterval:
		return cli.Failf("-interval is %s: it must be at least %s", o.interval, minDebugInterval)
	case o.interval > o.duration:
		return cli.Failf("-interval is %s: it must not be longer than -duration, %s", o.interval, o.duration)
	}
	if _, err := o.age(); err != nil {
		return cli.Failf("-since is %q: it must be a duration such as 72h or 3d", o.since)
	}
	if o.output == "" {
		o.output = "consul-debug-" + time.Now().UTC().Format("2006-01-02T15-04-05Z")
	}
	if _, err := os.Stat(o.target()); err == nil {
		return cli.Failf("%s already exists: choose another path with -output", o.target())
	}
	return nil
}

func (o *debugOptions) target() string {
	if o.archive {
		return o.output + ".tar.gz"
	}
	return o.output
}

// age is -since as a duration, zero if it was not given.
func (o *debugOptions) age() (time.Duration, error) {
	days, ok := strings.CutSuffix(o.since, "d")
	switch {
	case o.since == "":
		return 0, nil
	case ok:
		d, err := time.ParseDuration(days + "h")
		return 24 * d, err
	default:
		return time.ParseDuration(o.since)
	}
}

func (o *debugOptions) wants(target string) bool { return slices.Contains(o.capture, target) }

// oldLogs copies the agent's log files that were modified within the -since duration.
func (b *bundle) oldLogs() {
	age, _ := b.options.age()
	if age == 0 {
		return
	}
	path := b.self.DebugConfig.Logging.LogFilePath
	if path == "" {
		b.progress.Fprintf(b.console.Err, "-since has no effect: the agent writes no log files.\n")
		return
	}
	if !strings.HasSuffix(path, string(filepath.Separator)) {
		path = strings.TrimSuffix(path, filepath.Ext(path))
	}
	names, _ := filepath.Glob(path + "*")
	for _, name := range names {
		info, err := os.Stat(name)
		if err != nil || info.IsDir() || time.Since(info.ModTime()) > age {
			continue
		}
		content, err := os.ReadFile(name)
		if err == nil {
			err = b.write(filepath.Join("logs", filepath.Base(name)), content)
		}
		b.failed(fmt.Sprintf("copy %s", name), err)
	}
}
