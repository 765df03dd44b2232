package agent

import (
	"crypto/sha512"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/shirou/gopsutil/v4/host"
	"golang.org/x/sys/unix"

	"lictor/agent/agentenv"
	"lictor/internal/sys/atomicfile"
	"lictor/internal/textfile"
)

// dataDirectory manages the lock, node ID and server metadata in data_dir.
type dataDirectory struct {
	*agentenv.Env
}

// openData makes the data directory this process's own, finds the node's id and writes the pid file.
func (d *dataDirectory) openData() error {
	if dir := d.DataDir(); dir != "" {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("data_dir: %w", err)
		}
		unlock, err := LockDir(dir)
		if err != nil {
			return err
		}
		d.Cleanups.Add(unlock)
		if err := d.openKeys(); err != nil {
			return err
		}
	}
	var err error
	if d.NodeID, err = d.nodeID(); err != nil {
		return err
	}
	return d.writePID()
}

// lockPatience is how long a start waits for the lock of the data directory: an agent that was killed a moment ago may
// not have ended altogether.
const lockPatience = 2 * time.Second

// ErrInUse is the error of LockDir if an agent runs with the directory.
var ErrInUse = errors.New("in use by another agent")

// LockDir keeps other agents out of a data directory until unlock is called or the process ends.
func LockDir(dir string) (unlock func() error, err error) {
	path := filepath.Join(dir, "lock")
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("data_dir: %w", err)
	}
	for end := time.Now().Add(lockPatience); unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil; time.Sleep(20 * time.Millisecond) {
		if time.Now().Before(end) {
			continue
		}
		f.Close()
		return nil, fmt.Errorf("data_dir: %s is %w (%s is locked); stop that agent or use another directory", dir, ErrInUse, path)
	}
	return f.Close, nil
}

// nodeID is the configured id, or the one in the data directory, or a new one that is kept there.
func (d *dataDirectory) nodeID() (string, error) {
	if d.DataDir() == "" {
		if d.Cfg.Node.ID != "" {
			return d.Cfg.Node.ID, nil
		}
		return d.firstID(), nil
	}
	path := filepath.Join(d.DataDir(), "node-id")
	id := d.Cfg.Node.ID
	if id == "" {
		text, err := textfile.Read(path)
		if err == nil {
			return validID(path, strings.ToLower(strings.TrimSpace(string(text))))
		}
		if !errors.Is(err, os.ErrNotExist) {
			return "", fmt.Errorf("read node ID: %w", err)
		}
		id = d.firstID()
	}
	return id, atomicfile.Replace(path, []byte(id), 0o600)
}

// firstID is random, or that of the host if disable_host_node_id is false and the host has one.
func (d *dataDirectory) firstID() string {
	if d.Cfg.Node.DisableHostID {
		return uuid.NewString()
	}
	id, err := host.HostID()
	if err != nil || id == "" {
		d.Log.Warn("host ID is unavailable, using a random node ID", "error", err)
		return uuid.NewString()
	}
	return idOfHost(id)
}

// idOfHost is the id that Consul and Nomad give to the node of a host.
func idOfHost(host string) string {
	sum := sha512.Sum512([]byte(host))
	return uuid.UUID(sum[:16]).String()
}

func validID(path, id string) (string, error) {
	shape := strings.Map(func(c rune) rune {
		if strings.ContainsRune("0123456789abcdef", c) {
			return 'x'
		}
		return c
	}, id)
	if shape == "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" {
		return id, nil
	}
	return "", fmt.Errorf("%s contains %q, which is not a UUID; remove the file to generate a new node ID", path, id)
}

// writePID writes the process's id where the configuration asks for it.
func (d *dataDirectory) writePID() error {
	path := d.Cfg.Node.PIDFile
	if path == "" {
		return nil
	}
	if err := atomicfile.Replace(path, []byte(strconv.Itoa(os.Getpid())), 0o644); err != nil {
		return fmt.Errorf("pid_file: %w", err)
	}
	d.Cleanups.Add(func() error {
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("pid_file: %w", err)
		}
		return nil
	})
	return nil
}
