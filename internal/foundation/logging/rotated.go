package logging

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// defaultFileName is used when log_file names a directory.
	defaultFileName = "consul.log"

	defaultRotateDuration = 24 * time.Hour

	fileMode      = 0o640
	directoryMode = 0o755
)

// rotatingFile is a log file that is renamed to name-<Unix nanoseconds>.ext and recreated when it becomes too large or too old. Its
// owner must serialize calls.
type rotatingFile struct {
	path     string
	maxBytes int64
	maxAge   time.Duration
	maxFiles int
	mode     fs.FileMode

	file      *os.File
	size      int64
	created   time.Time
	lastStamp int64 // timestamp in the name of the last rotated file
	special   bool  // not a regular file, so never rotated
	partial   int64 // bytes written by the last write, if it failed
	failing   bool  // the last rotation failed
}

// A newRotationError is a failure to rotate that does not follow another one.
type newRotationError struct{ error }

// openRotatingFile opens the first usable path for cfg.File.
func openRotatingFile(cfg Config) (*rotatingFile, error) {
	var errs []error
	for _, path := range filePaths(cfg.File) {
		r := &rotatingFile{path: path, maxBytes: int64(cfg.RotateBytes), maxAge: cfg.RotateDuration, maxFiles: cfg.RotateMaxFiles, mode: fileMode}
		err := r.init(directoryMode)
		if err == nil {
			return r, nil
		}
		errs = append(errs, err)
	}
	return nil, fmt.Errorf("log file: %w", errors.Join(errs...))
}

// init creates the directory, opens the file and prunes old files. On failure nothing is left open.
func (r *rotatingFile) init(dirMode fs.FileMode) error {
	if r.maxAge <= 0 {
		r.maxAge = defaultRotateDuration
	}
	if err := os.MkdirAll(filepath.Dir(r.path), dirMode); err != nil {
		return err
	}
	if err := errors.Join(r.open(), r.followLink(), r.prune()); err != nil {
		return errors.Join(err, r.close())
	}
	return nil
}

// followLink makes rotation apply to the target of a symbolic link, so that the link keeps leading to the current file.
func (r *rotatingFile) followLink() error {
	if r.file == nil || r.special {
		return nil
	}
	opened, err := r.file.Stat()
	if err != nil {
		return err
	}
	target, _ := filepath.EvalSymlinks(r.path) // "" if the open file has no name, as with a link to /dev/stdout
	if found, err := os.Lstat(target); err == nil && os.SameFile(opened, found) && isLink(r.path) {
		r.path = target
	}
	return nil
}

func isLink(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode()&fs.ModeSymlink != 0
}

// filePaths resolves the log_file setting to the paths to try. A name without an extension gets ".log", unless it exists only as
// a device or an anonymous pipe, like /dev/stdout. A regular file of that name may have another writer, so it is the last resort.
// A link to one is never used, because rotation would rename the target and delete its archives. Nor is a named pipe, because
// opening it waits for a reader.
func filePaths(setting string) []string {
	info, err := os.Stat(setting)
	if strings.HasSuffix(filepath.ToSlash(setting), "/") || (err == nil && info.IsDir()) {
		return []string{filepath.Join(setting, defaultFileName)}
	}
	if filepath.Ext(setting) != "" {
		return []string{setting}
	}
	extended := setting + ".log"
	switch _, missing := os.Lstat(extended); {
	case err != nil, missing == nil:
		return []string{extended}
	case info.Mode()&fs.ModeDevice != 0, isAnonymousPipe(setting, info):
		return []string{setting, extended}
	case info.Mode().IsRegular() && !isProgram(info) && !isLink(setting):
		return []string{extended, setting}
	default:
		return []string{extended}
	}
}

// isAnonymousPipe reports whether path leads to a pipe that is in no directory, as links in /proc/self/fd can.
func isAnonymousPipe(path string, info fs.FileInfo) bool {
	_, err := filepath.EvalSymlinks(path)
	return info.Mode()&fs.ModeNamedPipe != 0 && errors.Is(err, fs.ErrNotExist)
}

func isProgram(info fs.FileInfo) bool { return info.Mode()&0o111 != 0 }

// isStream reports whether path is the pipe or terminal that out already writes to.
func isStream(path string, out io.Writer) bool {
	f, ok := out.(*os.File)
	if !ok {
		return false
	}
	stream, err := f.Stat()
	named, pathErr := os.Stat(path)
	return err == nil && pathErr == nil && !stream.Mode().IsRegular() && os.SameFile(stream, named)
}

// open opens the file for appending, creating it if needed.
func (r *rotatingFile) open() error {
	file, err := os.OpenFile(r.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, r.mode)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		return errors.Join(err, file.Close())
	}
	r.file, r.size, r.created = file, info.Size(), time.Now()
	r.special = !info.Mode().IsRegular()
	if r.size > 0 {
		r.created = info.ModTime() // the creation time is not portably available
	}
	return nil
}

func (r *rotatingFile) write(line []byte) error {
	rotateErr := r.rotateIfDue(len(line))
	_, err := r.append(line)
	return errors.Join(rotateErr, err)
}

// rotateIfDue rotates the file if that is needed before n more bytes are written.
func (r *rotatingFile) rotateIfDue(n int) error {
	if !r.needsRotation(n) {
		return nil
	}
	err := r.rotate()
	failed := err != nil && !errors.Is(err, fs.ErrNotExist) // another program may have moved the file
	if failed && !r.failing {
		err = newRotationError{err}
	}
	r.failing = failed
	return err
}

// append writes a line, and first opens the file if it is closed.
func (r *rotatingFile) append(line []byte) (int, error) {
	if r.file == nil {
		if err := r.open(); err != nil {
			return 0, err
		}
	}
	n, err := r.file.Write(line)
	r.size += int64(n)
	if r.partial = 0; err != nil {
		r.partial = int64(n)
	}
	return n, err
}

// needsRotation reports whether the file must be rotated before n more bytes are written. An empty file is never rotated.
func (r *rotatingFile) needsRotation(n int) bool {
	if r.size == 0 || r.special {
		return false
	}
	return (r.maxBytes > 0 && r.size+int64(n) > r.maxBytes) || time.Since(r.created) >= r.maxAge
}

// rotate renames the file, so the next write creates a new one. If the rename fails, writes keep appending to the old file.
func (r *rotatingFile) rotate() error {
	err := r.close()
	prefix, ext := r.nameParts()
	r.lastStamp = max(r.lastStamp+1, time.Now().UnixNano()) // the Windows clock may not advance between rotations
	return errors.Join(err, os.Rename(r.path, prefix+strconv.FormatInt(r.lastStamp, 10)+ext), r.prune())
}

func (r *rotatingFile) close() error {
	if r.file == nil {
		return nil
	}
	err := r.file.Close()
	r.file = nil
	return err
}

// closeIfDeleted makes the next write open the path again if the open file was deleted, and reports whether it was.
func (r *rotatingFile) closeIfDeleted() bool {
	if !r.isDeleted() {
		return false
	}
	_ = r.close() // its content is gone anyway
	r.size = 0    // so that its successor is not rotated in its place
	return true
}

// nameParts returns the parts of a rotated file's path before and after the timestamp.
func (r *rotatingFile) nameParts() (prefix, ext string) {
	ext = filepath.Ext(r.path)
	return strings.TrimSuffix(r.path, ext) + "-", ext
}

// prune removes the oldest rotated files in excess of maxFiles.
func (r *rotatingFile) prune() error {
	if r.maxFiles == 0 {
		return nil
	}
	old, err := r.rotatedFiles()
	if err != nil {
		return err
	}
	var errs []error
	for _, path := range old[:max(0, len(old)-max(0, r.maxFiles))] {
		errs = append(errs, os.Remove(path))
	}
	return errors.Join(errs...)
}

// rotatedFiles returns the paths of the rotated files, oldest first.
func (r *rotatingFile) rotatedFiles() ([]string, error) {
	entries, err := os.ReadDir(filepath.Dir(r.path))
	if err != nil {
		return nil, err
	}
	prefix, ext := r.nameParts()
	base := filepath.Base(prefix)
	var stamps []int64
	for _, e := range entries {
		rest, ok := strings.CutPrefix(e.Name(), base)
		stamp, err := strconv.ParseInt(strings.TrimSuffix(rest, ext), 10, 64)
		if ok && err == nil && strings.HasSuffix(rest, ext) {
			stamps = append(stamps, stamp)
		}
	}
	slices.Sort(stamps)
	var paths []string
	for _, s := range stamps {
		paths = append(paths, prefix+strconv.FormatInt(s, 10)+ext)
	}
	return paths, nil
}
