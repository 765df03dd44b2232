// Package cluster implements the cluster commands. create and join prepare the local host, and the others use the HTTP API.
package cluster

import (
	"cmp"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"time"

	"lictor/agent"
	"lictor/agent/config"
	"lictor/agent/enroll"
	"lictor/cmd/lictor/cli"
	"lictor/internal/enrollment"
)

// The directories of dist/lictor.service.
const (
	defaultConfigDir = "/etc/lictor.d"
	defaultDataDir   = "/var/lib/lictor"
)

// A host is the machine on which create or join runs.
type host struct {
	console   *cli.Console
	configDir string
	noStart   bool
	wait      time.Duration
	requested settings // by the flags, the join token or the snapshot

	agentFlags string // the agent's own command line

	// Set by load.
	settings settings // requested, on top of those from an earlier run
	config   *config.Config
}

func newHost(fs *flag.FlagSet, c *cli.Console) *host {
	h := &host{console: c}
	fs.StringVar(&h.configDir, "config-dir", defaultConfigDir, "The agent's configuration `directory`. The command writes "+settingsFile+" there.")
	fs.StringVar(&h.requested.DataDir, "data-dir", "", "The agent's data `directory`. Default: the configured one, or "+defaultDataDir+".")
	fs.StringVar(&h.requested.Node, "node", "", "The node's `name`. Default: the configured one, or the host name.")
	fs.StringVar(&h.requested.Bind, "bind", "", "The IP `address` for gossip and RPC. Default: the agent chooses.")
	fs.BoolVar(&h.noStart, "no-start", false, "Prepare the files, but do not start or restart the agent.")
	fs.DurationVar(&h.wait, "wait", 2*time.Minute, "The `duration` to wait for the servers, and then for the agent.")
	return h
}

// load validates the configuration that the agent will have, with the other files in dir. It writes no file.
func (h *host) load(dir string) (err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if h.requested.DataDir != "" {
		if h.requested.DataDir, err = filepath.Abs(h.requested.DataDir); err != nil {
			return err
		}
	}
	earlier, err := readSettings(h.settingsPath())
	if err != nil {
		return err
	}
	h.settings = h.requested.over(earlier)
	h.settings.Enrollment.Enabled = true
	loaded, err := h.loadWith(h.settings, dir)
	if err != nil {
		return err
	}
	h.config = loaded.Config
	if err := cmp.Or(h.requested.checkEffective(loaded), loaded.Detection.Err, enrollment.ValidateNode(h.config.Node.Name)); err != nil {
		return err
	}
	if _, set := loaded.Origins["data_dir"]; !set {
		h.settings.DataDir = defaultDataDir
	}
	for _, warning := range loaded.Warnings {
		h.console.Warnf("Warning: %s\n", warning)
	}
	return nil
}

func (h *host) settingsPath() string { return filepath.Join(h.configDir, settingsFile) }

// update changes the enrollment state in the data directory. It writes the settings file only if that succeeds.
func (h *host) update(change func(*enroll.Host) error) error {
	dir := h.config.DataDir()
	if err := cmp.Or(os.MkdirAll(filepath.Dir(dir), 0o755), os.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	user := h.agentUser()
	if err := user.ownData(dir); err != nil { // or the files of a killed command would look like those of an agent that runs as root
		return err
	}
	state, err := agent.OpenEnrollment(h.config, nil)
	if err == nil {
		err = change(state)
	}
	if err := errors.Join(err, user.ownData(dir)); err != nil {
		return err
	}
	h.console.WarnIfExposed(config.IdentityPath(dir))
	if h.config.Backup.Local.Path == config.EnrollmentBackupDir {
		if err := user.createDir(config.EnrollmentBackupDir); err != nil {
			h.console.Warnf("Warning: backups will fail until you create their directory or configure snapshot_agent: %v\n", err)
		}
	}
	syncConfigFiles(h.configDir)
	if err := user.shareWithGroup().replace(h.settingsPath(), h.settings.hcl(), 0o640); err != nil { // a cloud query may have credentials
		return err
	}
	h.console.Printf("==> Wrote %s\n", h.settingsPath())
	return nil
}

// syncConfigFiles flushes the files that the settings build on. They are often seconds old, so a power cut would leave them empty,
// and the enrolled agent without its data_dir. It ignores errors, because not every system can sync a file that is open for reading.
func syncConfigFiles(dir string) {
	for _, path := range (config.Sources{Paths: []string{dir}}).Files() {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // opening a named pipe would wait for a writer
			continue
		}
		if file, err := os.Open(path); err == nil {
			_ = file.Sync()
			file.Close()
		}
	}
}

// enrollFirst runs a host's first enrollment. It excludes a running agent and a concurrent command.
func (h *host) enrollFirst(change func(*enroll.Host) error) error {
	unlock, err := agent.LockDir(h.config.DataDir())
	if err != nil {
		return err
	}
	state, err := agent.OpenEnrollment(h.config, nil) // again, because the previous holder of the lock may have enrolled
	if err == nil {
		err = change(state)
	}
	return errors.Join(err, unlock())
}

// role returns a phrase such as "a server of dc1".
func (h *host) role() string {
	if h.config.Server.Server {
		return "a server of " + h.config.Node.Datacenter
	}
	return "a client agent of " + h.config.Node.Datacenter
}

// hostError formats an error of create or join.
func hostError(action string, err error) error {
	if errors.Is(err, os.ErrPermission) {
		return cli.Failf("Error %s: %w\nRun the command as root, or choose other directories with -config-dir and -data-dir.", action, err)
	}
	return cli.Failf("Error %s: %w", action, err)
}
