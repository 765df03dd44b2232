package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"lictor/internal/foundation/sys/atomicfile"
)

const (
	// metadataFile records in its modification time when this server last ran. The name matches Consul's.
	metadataFile = "server_metadata.json"
	// metadataInterval is how often the file is updated, in case the server is killed.
	metadataInterval = time.Hour
)

// checkRejoinAge refuses to start a server that was down for longer than server_rejoin_age_max, because it may have been
// decommissioned. A single-server cluster is exempt.
func (d *dataDirectory) checkRejoinAge() error {
	if !d.Cfg.Server.Server || d.Cfg.DataDir() == "" || (d.enrolled != nil && d.enrolled.OnlyServer()) {
		return nil
	}
	path, maxAge := filepath.Join(d.Cfg.DataDir(), metadataFile), d.Cfg.Server.RejoinAgeMax
	switch info, err := os.Stat(path); {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("check server_rejoin_age_max: %w", err)
	case err == nil && !d.Cfg.Server.Bootstrap && time.Since(info.ModTime()) > maxAge:
		return fmt.Errorf("this server last ran at %s, more than %s ago (server_rejoin_age_max): remove %s if it still belongs to the cluster, otherwise clear %s",
			info.ModTime().Format(time.RFC3339), maxAge, path, d.Cfg.DataDir())
	}
	return nil
}

// trackLastRun updates the metadata file now, periodically and at shutdown.
func (d *dataDirectory) trackLastRun() error {
	if !d.Cfg.Server.Server || d.Cfg.DataDir() == "" {
		return nil
	}
	path := filepath.Join(d.Cfg.DataDir(), metadataFile)
	var mu sync.Mutex // held to replace the file
	touch := func() {
		mu.Lock()
		defer mu.Unlock()
		if err := atomicfile.Replace(path, []byte("{}\n"), 0o600); err != nil {
			d.Log.Warn("failed to update server_metadata.json", "error", err)
		}
	}
	touch()
	d.onStop(func() error { touch(); return nil })
	d.tasks.Go(func() {
		for tick := time.NewTicker(metadataInterval); ; {
			select {
			case <-d.ctx.Done():
				tick.Stop()
				return
			case <-tick.C:
				touch()
			}
		}
	})
	return nil
}
