package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/sys/atomicfile"
)

// A Directory is a Store in an existing local directory. Only the owner can read its files.
type Directory string

// Put implements Store. It writes a temporary file, syncs it and renames it.
func (d Directory) Put(ctx context.Context, name string, write func(io.Writer) error) (size int64, err error) {
	cleanup, stop := abandon.WithGracePeriod(ctx, ErrAbandoned)
	defer stop()
	d.removeTempFiles(ctx, name)
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	file, err := os.CreateTemp(string(d), name+".tmp-")
	if err != nil {
		return 0, err
	}
	defer d.Remove(cleanup, filepath.Base(file.Name()))
	err = write(cancelableFile{ctx, file})
	if err == nil {
		err = ctx.Err()
	}
	if err == nil {
		size, err = file.Seek(0, io.SeekCurrent)
	}
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return 0, err
	}
	return size, d.Rename(ctx, filepath.Base(file.Name()), name)
}

// removeTempFiles removes the files that an interrupted Put left behind for the same cluster.
func (d Directory) removeTempFiles(ctx context.Context, name string) {
	stem := name
	if i := strings.LastIndexByte(name, '-'); i > 0 {
		stem = name[:i+1]
	}
	entries, _ := os.ReadDir(string(d)) // Put reports an unusable directory
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), stem) && strings.Contains(e.Name(), nameSuffix+".tmp-") {
			_ = d.Remove(ctx, e.Name())
		}
	}
}

func (d Directory) path(name string) string { return filepath.Join(string(d), name) }

// Open implements Store.
func (d Directory) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	file, err := os.Open(d.path(name))
	if err != nil {
		return nil, err
	}
	return cancelableFile{ctx, file}, nil
}

// List implements Store.
func (d Directory) List(_ context.Context, prefix string) ([]string, error) {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	var names []string
	for _, e := range entries {
		if e.Type().IsRegular() && strings.HasPrefix(e.Name(), prefix) {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// Rename implements Store.
func (d Directory) Rename(ctx context.Context, from, to string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := atomicfile.Rename(d.path(from), d.path(to)); err != nil {
		return err
	}
	return atomicfile.SyncDir(string(d))
}

// Remove implements Store.
func (d Directory) Remove(ctx context.Context, name string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return os.Remove(d.path(name))
}
