package initialize

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"lictor/cmd/lictor/certfile"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/sys/filelock"
)

const (
	lockFile    = ".lock"
	lockTimeout = 5 * time.Minute
)

// locks holds the directories that a command changes. Commands that only read take no lock: files are replaced atomically,
// and lictor init archive must work while lictor init tokens waits for the servers.
type locks struct{ files []*os.File }

// load waits for the directory's lock, and then loads the directory. The caller must call release, also after an error.
func (l *locks) load(ctx context.Context, c *cli.Console, d dirFlags, args []string) (*cluster, error) {
	cl, err := d.load(args) // leave no lock file in an unrelated directory
	if err != nil || slices.ContainsFunc(l.files, func(f *os.File) bool { return sameFile(f.Name(), cl.path(lockFile)) }) {
		return cl, err
	}
	f, err := os.OpenFile(cl.path(lockFile), os.O_RDWR|os.O_CREATE, certfile.SecretMode)
	if err != nil {
		return nil, cli.Failf("Error locking %s: %w", cl.dir, err)
	}
	l.files = append(l.files, f)
	if err = filelock.TryLock(f); errors.Is(err, filelock.ErrHeld) {
		c.Warnf("Waiting for another lictor init command to release %s\n", f.Name())
		err = poll(ctx, lockTimeout, func() error { return filelock.TryLock(f) })
	}
	if err != nil {
		return nil, cli.Failf("Error locking %s: %w", cl.dir, err)
	}
	c.WarnIfExposed(f.Name())
	return d.load(args)
}

func (l *locks) release() {
	for _, f := range l.files {
		f.Close()
	}
	l.files = nil
}

func sameFile(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}
