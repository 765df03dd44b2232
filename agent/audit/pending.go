package audit

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"time"

	"github.com/google/uuid"
)

// pendingName is the file in the data directory that records offline actions. The next agent with audit logging imports it.
const pendingName = "audit-pending.json"

// maxPending is the size limit of that file, in bytes.
const maxPending = 1 << 20

// AppendPending records an action on the data directory of a stopped agent.
func AppendPending(dataDir, node string, req Request, r Response) error {
	auth := &Auth{Description: "user of the host"}
	if u, err := user.Current(); err == nil {
		auth.Description += " " + u.Username
	}
	e := Event{ID: uuid.NewString(), Version: "1", Type: Local, Timestamp: time.Now(), Node: node, Auth: auth, Request: req, Response: &r, Stage: Complete}
	f, err := os.OpenFile(filepath.Join(dataDir, pendingName), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil && info.Size() > maxPending {
		err = fmt.Errorf("%s is full: start an agent with audit logging enabled to import it, or remove it", f.Name())
	}
	if err == nil {
		_, err = f.Write(e.line())
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// ImportPending writes the pending records to the sinks and deletes their file. If the log is disabled, it leaves the file in
// place.
func (l *Log) ImportPending(dataDir string) error {
	if !l.Enabled() {
		return nil
	}
	path := filepath.Join(dataDir, pendingName)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for line := range bytes.Lines(text) {
		if len(bytes.TrimSpace(line)) > 0 {
			l.write(line, &waitBudget{maxWait})
		}
	}
	return os.Remove(path)
}
