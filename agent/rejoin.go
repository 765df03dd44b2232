package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"lictor/internal/sys/atomicfile"
)

const (
	// ranFile tells by its time when this server ran last. Its name is that of Consul, whose users know to remove it.
	ranFile = "server_metadata.json"
	// notedEvery is how often a server notes that it runs, in case it is killed.
	notedEvery = time.Hour
)

// checkAway refuses to start a server that has been away for longer than server_rejoin_age_max: it may have been taken out of
// service, and started by mistake. One that is a cluster by itself disturbs nobody.
func (d *dataDirectory) checkAway() error {
	if !d.Cfg.Server.Server || d.DataDir() == "" {
		return nil
	}
	path, most := filepath.Join(d.DataDir(), ranFile), d.Cfg.Server.RejoinAgeMax
	switch info, err := os.Stat(path); {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("check server_rejoin_age_max: %w", err)
	case err == nil && !d.Cfg.Server.Bootstrap && time.Since(info.ModTime()) > most:
		return fmt.Errorf("this server last ran at %s, more than %s ago (server_rejoin_age_max): remove %s if it still belongs to the cluster, otherwise clear data_dir",
			info.ModTime().Format(time.RFC3339), most, path)
	}
	return nil
}

// noteRunning notes that this server runs, now, once in a while and at its end.
func (d *dataDirectory) noteRunning() error {
	if !d.Cfg.Server.Server || d.DataDir() == "" {
		return nil
	}
	path := filepath.Join(d.DataDir(), ranFile)
	var writing sync.Mutex // held to replace the file
	note := func() {
		writing.Lock()
		defer writing.Unlock()
		if err := atomicfile.Replace(path, []byte("{}\n"), 0o600); err != nil {
			d.Log.Warn("failed to update server_metadata.json", "error", err)
		}
	}
	note()
	d.Cleanups.Add(func() error { note(); return nil })
	d.Tasks.Go(func() {
		for tick := time.NewTicker(notedEvery); ; {
			select {
			case <-d.Ctx.Done():
				tick.Stop()
				return
			case <-tick.C:
				note()
			}
		}
	})
	return nil
}
