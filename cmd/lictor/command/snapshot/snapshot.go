// Package snapshot implements the commands that save, restore and inspect snapshots.
package snapshot

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/sys/atomicfile"
)

// oneFile returns the single FILE argument.
func oneFile(args []string) (string, error) {
	switch len(args) {
	case 0:
		return "", cli.Failf("Missing FILE argument")
	case 1:
		return args[0], nil
	}
	return "", cli.Failf("Too many arguments (expected 1, got %d)", len(args))
}

// NewAgent implements "lictor snapshot agent", which only explains that the servers take scheduled snapshots.
func NewAgent(fs *flag.FlagSet, _ *cli.Console) cli.RunFunc {
	var files cli.List
	fs.Var(&files, "config-file", "Ignored. Move the snapshot_agent block from this `file` to the configuration of every server.")
	fs.Var(&files, "config-dir", "Ignored, like -config-file.")
	return func(context.Context, []string) error {
		return cli.Failf("Error! Lictor has no separate snapshot agent: add the snapshot_agent block to the configuration of every server and reload them. " +
			"The leader takes the snapshots and reports their status in the health check of the consul-snapshot service.")
	}
}

// NewSave implements "lictor snapshot save".
func NewSave(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	var parts cli.List
	fs.Var(&parts, "append-filename", "Comma-separated `parts` to append to the file name: version, dc, node or status.")
	format := fs.String("format", "lictor", "Snapshot `format`: lictor, or consul for a snapshot that Consul 1.21 can restore.")
	var version targetVersion
	fs.Var(&version, "consul-version", "With -format=consul, export for this Consul `version`, such as 1.16.4, and leave out what it lacks.")
	follow := fs.Bool("follow-symlink", false, "If FILE is a symbolic link to an existing backup, overwrite that backup instead of replacing the link. "+
		"Without this flag, a link is followed only on Unix, if you or root own it and it leads directly to a file of the same name "+
		"on another file system with hard links. The first backup that is overwritten in that way is kept as NAME.orig.")
	return func(ctx context.Context, args []string) error {
		name, err := oneFile(args)
		if err != nil {
			return err
		}
		request := apiclient.Request{Method: http.MethodGet, Path: "/v1/snapshot"}
		if request.Query, err = formatQuery(*format, version); err != nil {
			return err
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		if len(parts) > 0 {
			if name, err = extendName(ctx, cl, cn.Datacenter, name, strings.Split(parts.String(), ",")); err != nil {
				return err
			}
		}
		name, kept, err := destination(name, *follow)
		if err != nil {
			return cli.Failf("Error writing unverified snapshot file: %w", err)
		}
		progress := c.StartProgress(cli.Phase{Label: "Creating snapshot"})
		defer progress.Stop()
		res, err := cl.Do(ctx, request)
		if err != nil {
			return cli.Failf("Error saving snapshot: %w", err)
		}
		defer res.Body.Close()
		if err := version.confirm(res.Header); err != nil {
			return err
		}
		progress.Begin(cli.Phase{Label: "Downloading snapshot", Unit: cli.Bytes, Total: res.ContentLength})
		index, err := saveVerified(name, *format, progress.Reader(res.Body, cli.Phase{Label: "Verifying snapshot"}))
		progress.Stop()
		if err != nil {
			return err
		}
		c.WarnIfExposed(name)
		if kept != "" {
			c.Warnf("Warning: replaced the symbolic link %s and left %s unchanged. Use -follow-symlink to overwrite a link's target\n", name, kept)
		}
		c.Printf("Saved and verified snapshot to index %d\n", index)
		return printOmitted(c, res.Header)
	}
}

// extendName inserts agent attributes before the file extension. A datacenter that is not empty replaces the agent's.
func extendName(ctx context.Context, cl *apiclient.Client, datacenter, name string, parts []string) (string, error) {
	self, err := cl.Self(ctx)
	if err != nil {
		return "", cli.Failf("Error querying agent: %w", err)
	}
	role := "follower"
	if self.Stats.Consul.Leader == "true" {
		role = "leader"
	}
	values := map[string]string{"version": self.Config.Version, "dc": cmp.Or(datacenter, self.Config.Datacenter), "status": role,
		"node": self.Config.NodeName, "node_name": self.Config.NodeName}
	end := filepath.Ext(name)
	stem := strings.TrimSuffix(name, end)
	for _, part := range parts {
		value, ok := values[part]
		if !ok {
			return "", cli.Failf("Invalid -append-filename value %q: use version, dc, node or status", part)
		}
		stem += "-" + value
	}
	return stem + end, nil
}

// destination returns the path that a snapshot replaces. A symbolic link is followed only if that overwrites no data, if it leads
// into a backup volume, or if follow is set. Otherwise the link itself is replaced, and kept is its target.
func destination(name string, follow bool) (path, kept string, err error) {
	target, err := atomicfile.Target(name)
	if err != nil || follow || target == name {
		return target, "", err
	}
	if info, err := os.Stat(target); errors.Is(err, os.ErrNotExist) || (err == nil && info.Size() == 0) {
		return target, "", nil
	}
	if filepath.Dir(name) == "/dev" { // /dev/stdout is a link
		return "", "", fmt.Errorf("%s: %w", name, atomicfile.ErrNotRegular)
	}
	if isVolumeLink(name) && retainOriginal(target) {
		return target, "", nil
	}
	return name, target, nil
}

// retainOriginal gives the first backup that a link overwrites a second name, because the link's purpose is only inferred. It reports
// whether that name exists.
func retainOriginal(target string) bool {
	err := os.Link(target, target+".orig")
	return err == nil || errors.Is(err, os.ErrExist)
}

// saveVerified writes a snapshot to a temporary file, verifies it and renames it. It returns the snapshot's Raft index.
func saveVerified(name, format string, from io.Reader) (index uint64, err error) {
	temporary := fmt.Sprintf("%s.unverified.tmp%d", name, time.Now().UnixNano())
	file, err := os.OpenFile(temporary, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return 0, cli.Failf("Error writing unverified snapshot file: %w", err)
	}
	defer os.Remove(temporary)
	_, err = io.Copy(file, from)
	if err = errors.Join(err, file.Sync()); err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		return 0, cli.Failf("Error writing unverified snapshot file: %w", errors.Join(err, file.Close()))
	}
	meta, err := verifyFormat(file, format)
	if err = errors.Join(err, file.Close()); err != nil {
		return 0, cli.Failf("Error verifying snapshot file: %w", err)
	}
	if err := atomicfile.Rename(temporary, name); err != nil {
		return 0, cli.Failf("Error renaming snapshot file: %w", err)
	}
	return meta.Index, nil
}

// NewRestore implements "lictor snapshot restore".
func NewRestore(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	return func(ctx context.Context, args []string) error {
		name, err := oneFile(args)
		if err != nil {
			return err
		}
		file, err := os.Open(name)
		if err != nil {
			return cli.Failf("Error opening snapshot file: %w", err)
		}
		defer file.Close()
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		warn := c.WatchRollback(ctx, cl)
		upload := cli.Phase{Label: "Uploading snapshot", Unit: cli.Bytes}
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			upload.Total = info.Size()
		}
		progress := c.StartProgress(upload)
		body := struct {
			io.Reader
			io.Closer
		}{progress.Reader(file, cli.Phase{Label: "Restoring snapshot"}), file}
		res, err := cl.Do(ctx, apiclient.Request{Method: http.MethodPut, Path: "/v1/snapshot", Body: body})
		progress.Stop()
		if err != nil {
			return cli.Failf("Error restoring snapshot: %w", err)
		}
		defer res.Body.Close()
		c.Printf("Restored snapshot\n")
		warn()
		return cli.PrintImport(c, res.Body)
	}
}

// NewDecode implements "lictor snapshot decode".
func NewDecode(_ *flag.FlagSet, c *cli.Console) cli.RunFunc {
	return func(_ context.Context, args []string) error {
		name, err := oneFile(args)
		if err != nil {
			return err
		}
		from := c.In
		if name != "-" {
			file, err := os.Open(name)
			if err != nil {
				return cli.Failf("Error opening snapshot file: %w", err)
			}
			defer file.Close()
			from = file
		}
		out := bufio.NewWriter(c.Out)
		lines := json.NewEncoder(out)
		lines.SetEscapeHTML(false)
		_, err = readSnapshot(from, func(state io.Reader) error {
			return readRecords(state, func(r record) error {
				value, err := r.value()
				if err != nil {
					return err
				}
				return lines.Encode(struct{ Type, Data any }{r.kind, value})
			})
		})
		if err = errors.Join(err, out.Flush()); err != nil {
			return cli.Failf("Error reading snapshot: %w", err)
		}
		return nil
	}
}
