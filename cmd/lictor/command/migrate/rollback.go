package migrate

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"lictor/agent/config"
	"lictor/agent/datadir"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/atrest"
	"lictor/internal/foundation/sys/filelock"
)

// A rollback prepares one server's Consul data directory. DESIGN.md explains the order of its steps.
type rollback struct {
	console                  *cli.Console
	file, dataDir, lictorDir string // lictorDir is "" if no Lictor data directory is known
	configPaths, servers     cli.List

	nodeID, datacenter string // datacenter is "" without a configuration
	adopted            bool
	keyring            atrest.Keyring
	export             *rollbackExport
}

// NewRollback implements "lictor migrate rollback".
func NewRollback(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := &rollback{console: c}
	fs.StringVar(&r.file, "snapshot", "", "The export `file`, from snapshot save -format=consul -consul-version=VERSION. Required.")
	fs.Var(&r.configPaths, "config-file", "The server's configuration `file`. Can be repeated.")
	fs.Var(&r.configPaths, "config-dir", "The server's configuration `directory`. Can be repeated.")
	fs.StringVar(&r.dataDir, "data-dir", "", "Consul's data `directory`. Default: data_dir of the configuration.")
	fs.StringVar(&r.lictorDir, "lictor-data-dir", "", "Lictor's data `directory`, if it did not adopt Consul's. It is only read.")
	fs.Var(&r.servers, "server", "A Consul server, as `NODE_ID=IP:PORT`. Repeat it for each, with the same list on every host. Default: the Lictor servers.")
	return func(ctx context.Context, args []string) error {
		if len(args) > 0 || r.file == "" || (r.dataDir == "" && len(r.configPaths) == 0) {
			return cli.Usagef("Specify -snapshot and one of -config-dir, -config-file and -data-dir, and no arguments")
		}
		if err := r.run(ctx); err != nil {
			return cli.Failf("Error preparing the rollback: %w", err)
		}
		return nil
	}
}

func (r *rollback) run(ctx context.Context) (err error) {
	if err := r.loadConfig(); err != nil {
		return err
	}
	if _, err := os.Stat(config.IdentityPath(cmp.Or(r.lictorDir, r.dataDir))); err == nil {
		return errors.New("this server uses enrollment, so Consul would lack its certificate, gossip key and tokens: restore the export into a new Consul cluster")
	}
	if r.export, err = readRollbackExport(r.file, r.servers); err != nil {
		return fmt.Errorf("%s: %w", r.file, err)
	}
	unlock, err := r.lockLictor()
	if err != nil {
		return err
	}
	defer unlock()
	if err := cmp.Or(r.checkConsulStopped(), r.checkMembership()); err != nil {
		return err
	}
	dir, err := openRollbackDir(r.dataDir)
	if err != nil {
		return err
	}
	defer dir.close()
	marker, _ := dir.root.ReadFile(fingerprintFile)
	prepared := string(marker) == r.export.fingerprint()
	consulRan := dir.has("raft/raft.db") || dir.has("raft/wal")
	switch {
	case prepared && consulRan && r.adopted:
		return fmt.Errorf("this server has already run Consul from %s: save a new export, or move %s away if Lictor has not run since", r.file, r.lictorDir)
	case prepared && (consulRan || r.lictorDir == ""): // Writing it again would undo Consul's writes and votes.
		r.console.Printf("%s was already prepared with this export. Nothing was changed.\n", r.dataDir)
		r.printNextStep()
		return nil
	}
	return r.install(ctx, dir)
}

// install stages all files, and then replaces Consul's.
func (r *rollback) install(ctx context.Context, dir *rollbackDir) error {
	names, err := r.stageAgentFiles(dir)
	var rejoinList []string
	if err == nil {
		rejoinList, err = r.stageRejoinList(ctx, dir)
	}
	if err == nil {
		err = r.export.stage(dir)
	}
	if err = cmp.Or(err, ctx.Err(), r.checkConsulStopped()); err != nil {
		return fmt.Errorf("%w. Nothing was replaced", err)
	}
	names = append(append(names, rejoinList...), "server_metadata.json", "raft")
	if r.adopted {
		names = append(names, datadir.Subdir)
	}
	aside, err := dir.replace(names)
	if err != nil {
		return fmt.Errorf("%w. Run the command again before you start Consul", err)
	}
	r.console.Printf("Prepared %s with the data of datacenter %s at index %d.\n", r.dataDir, r.export.Datacenter, r.export.Index)
	r.console.Printf("The replaced files are in %s.\n", filepath.Join(r.dataDir, aside))
	if len(rejoinList) > 0 {
		r.console.Printf("Keep the clients running: the Consul servers find each other only through them or through retry_join.\n")
	}
	r.printNextStep()
	return nil
}

func (r *rollback) printNextStep() {
	r.console.Printf("Each of these servers must report the fingerprint %s:\n", r.export.fingerprint())
	for _, s := range r.export.Configuration.Servers {
		r.console.Printf("  %s  %s\n", s.ID, s.Address)
	}
	r.console.Printf("A server that starts unprepared can win the election and bring back its old data.\n")
	r.console.Printf("Start Consul %s once every server is prepared.\n", r.export.version)
}

// loadConfig reads the configuration, if there is one, and finds both data directories.
func (r *rollback) loadConfig() error {
	if len(r.configPaths) > 0 {
		loaded, err := config.Load(config.Options{Paths: r.configPaths, DataDir: r.dataDir})
		if err != nil {
			return fmt.Errorf("%w. If the agent gets settings from flags, pass them in an additional file", err)
		}
		c := loaded.Config
		r.dataDir, r.nodeID, r.datacenter = cmp.Or(r.dataDir, c.Node.DataDir), strings.ToLower(c.Node.ID), c.Node.Datacenter
		if c.AtRest.KeyFile != "" {
			keys, err := atrest.Load(c.AtRest.KeyFile, true)
			if err != nil {
				return fmt.Errorf("encryption_at_rest.key_file: %w", err)
			}
			r.keyring.SetKeys(keys)
		}
	}
	r.nodeID = cmp.Or(r.nodeID, storedNodeID(r.dataDir))
	if r.adopted = datadir.Adopted(r.dataDir); r.adopted {
		if r.lictorDir != "" {
			return fmt.Errorf("remove -lictor-data-dir: Lictor has adopted %s", r.dataDir)
		}
		r.lictorDir = datadir.Resolve(r.dataDir)
		r.nodeID = cmp.Or(r.nodeID, storedNodeID(r.lictorDir))
	}
	return nil
}

// storedNodeID returns "" if the directory has no readable node ID.
func storedNodeID(dir string) string {
	text, _ := os.ReadFile(filepath.Join(dir, "node-id"))
	if id := strings.ToLower(strings.TrimSpace(string(text))); isNodeID(id) {
		return id
	}
	return ""
}

// lockLictor fails if Lictor runs on its data directory, and otherwise keeps it from starting.
func (r *rollback) lockLictor() (unlock func(), err error) {
	if r.lictorDir == "" {
		return func() {}, nil
	}
	lock, err := os.Open(filepath.Join(r.lictorDir, datadir.LockFile))
	if errors.Is(err, fs.ErrNotExist) { // a copy from another host
		return func() {}, nil
	}
	if err != nil {
		return nil, err
	}
	if err := filelock.TryLock(lock); err != nil {
		lock.Close()
		if errors.Is(err, filelock.ErrHeld) {
			err = fmt.Errorf("%s is in use: stop Lictor first", r.lictorDir)
		}
		return nil, err
	}
	return func() { lock.Close() }, nil
}

// checkConsulStopped fails unless the data directory is that of a stopped Consul server.
func (r *rollback) checkConsulStopped() error {
	raftDir := filepath.Join(r.dataDir, "raft")
	info, err := os.Lstat(raftDir)
	if _, missing := os.Stat(filepath.Join(r.dataDir, replacedDir(1))); errors.Is(err, fs.ErrNotExist) && (missing == nil || r.adopted) {
		return nil // An interrupted run or the operator has moved it.
	}
	if err == nil && !info.IsDir() {
		return fmt.Errorf("%s is a link or a file: move the Raft directory there first", raftDir)
	}
	switch consul, err := datadir.IsConsulServer(r.dataDir); {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: run the command as Consul's user or as root", err)
	case err != nil:
		return fmt.Errorf("%w: stop the agent first", err)
	case !consul:
		return fmt.Errorf("%s is not the data directory of a Consul server: set -data-dir", r.dataDir)
	}
	return nil
}

// checkMembership fails unless the export is for this server. Without a configuration, the node ID identifies the datacenter.
func (r *rollback) checkMembership() error {
	switch {
	case r.datacenter != "" && !strings.EqualFold(r.datacenter, r.export.Datacenter):
		return fmt.Errorf("the export is of datacenter %q, but the configuration is for %q", r.export.Datacenter, r.datacenter)
	case r.datacenter == "" && len(r.servers) > 0:
		return errors.New("-server needs -config-dir or -config-file, to check the export's datacenter")
	case r.nodeID == "":
		return fmt.Errorf("%s has no readable node-id file: pass a configuration that sets node_id", r.dataDir)
	}
	for _, s := range r.export.Configuration.Servers {
		if strings.EqualFold(s.ID, r.nodeID) {
			return nil
		}
	}
	return fmt.Errorf("node ID %s is not among the servers for this export of datacenter %q: check that it is the right file. "+
		"If the Lictor servers had other node IDs, list every Consul server with -server", r.nodeID, r.export.Datacenter)
}
