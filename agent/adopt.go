package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"lictor/agent/datadir"
	"lictor/raftstore/storage"
)

// adoptConsulServer adopts data_dir if it is a stopped Consul server's and await_restore is set. From then on, Cfg.DataDir is the
// subdirectory.
func (d *dataDirectory) adoptConsulServer() error {
	c, dir := d.Cfg, d.Cfg.Node.DataDir
	if c.Node.Adopted || !c.Server.AwaitRestore || c.Enrollment.Enabled {
		return nil
	}
	consul, err := datadir.IsConsulServer(dir)
	if _, lockErr := os.Stat(filepath.Join(dir, datadir.LockFile)); err != nil && lockErr != nil { // otherwise LockDir waits for the other agent
		return fmt.Errorf("data_dir: %w; to adopt a Consul server's directory, stop Consul and run as its user", err)
	}
	if !consul {
		return nil
	}
	if err := datadir.Adopt(dir, LockDir); err != nil {
		return fmt.Errorf("data_dir: adopt the Consul server's directory: %w", err)
	}
	c.Node.Adopted = true
	d.Log.Info("adopted a Consul server's data directory; Lictor writes only to its subdirectory", "dir", c.DataDir())
	return nil
}

// checkAdopted decides whether this agent may use an adopted directory.
func (d *dataDirectory) checkAdopted() error {
	dir := d.Cfg.Node.DataDir
	if !d.Cfg.Node.Adopted {
		return nil
	}
	if !d.Cfg.Server.Server {
		return fmt.Errorf("data_dir: %s belongs to a Consul server, and a Lictor server has adopted it: set server = true, or use another directory", dir)
	}
	if err := datadir.Verify(dir); err != nil {
		return fmt.Errorf("data_dir: %w", err)
	}
	misplaced := filepath.Join(dir, "raft", storage.PeersFile)
	if _, err := os.Stat(misplaced); err == nil {
		d.Log.Warn("ignoring peers.json in Consul's Raft directory", "file", misplaced, "move_to", filepath.Join(d.Cfg.DataDir(), "raft"))
	}
	return nil
}

// awaitRestoreOfPrimary delays retry_join_wan, which an adopted server inherits from Consul, until the restore. A secondary joins at
// once, because it may need the primary to verify the cutover's token. It returns false if the agent leaves or stops first.
func (gp *gossipPools) awaitRestoreOfPrimary() bool {
	for gp.Cfg.Node.Adopted && gp.Cfg.Primary() == "" && gp.awaiting() {
		if !gp.sleep(time.Second) {
			return false
		}
	}
	return true
}
