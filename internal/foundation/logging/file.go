package logging

import (
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"
)

const privateDirectoryMode = 0o700

// FileConfig configures a File.
type FileConfig struct {
	Path     string        // non-regular files, such as /dev/stdout, are never rotated
	Mode     fs.FileMode   // permissions of new files
	MaxBytes int64         // size that triggers rotation; 0 means no limit
	MaxAge   time.Duration // age that triggers rotation; 0 means 24 hours
	MaxFiles int           // number of rotated files to retain; 0 means all
}

// A File is a rotating file for a separate log, such as the audit log. It is not safe for concurrent use.
type File struct{ out *rotatingFile }

// OpenFile opens a file for appending, creating it and its directory if needed. The caller must close it.
func OpenFile(c FileConfig) (*File, error) {
	r := &rotatingFile{path: c.Path, mode: c.Mode, maxBytes: c.MaxBytes, maxAge: c.MaxAge, maxFiles: c.MaxFiles}
	if err := r.init(privateDirectoryMode); err != nil {
		return nil, err
	}
	return &File{r}, nil
}

// Write appends a line. It first creates the file and its directory again if they were deleted. On failure it tries to truncate the
// partial line, and the next call reopens the file, so a temporarily full disk does not require a restart.
func (f *File) Write(line []byte) error {
	r := f.out
	if r.file != nil && !r.special && !hasCachedLink(r.file) && r.closeIfDeleted() {
		// A directory that is missing for another reason may be on an unmounted volume, which would hide a new one when it returns.
		_ = os.MkdirAll(filepath.Dir(r.path), privateDirectoryMode) // if this fails, so does opening the file
	}
	err := r.write(line)
	if err != nil && r.file != nil {
		if !r.special && r.partial > 0 {
			_ = r.file.Truncate(r.size - r.partial)
		}
		_ = r.close() // the write error is returned instead
	}
	return err
}

// Close closes the file.
func (f *File) Close() error { return f.out.close() }

// Syslog writes a separate log, such as the audit log, to syslog at the info level.
type Syslog struct{ w priorityWriter }

// OpenSyslog connects to the local syslog; an empty facility means LOCAL0.
func OpenSyslog(facility string) (*Syslog, error) {
	w, err := dialSyslog(facility)
	if err != nil {
		return nil, err
	}
	return &Syslog{w}, nil
}

// Write sends a line.
func (s *Syslog) Write(line []byte) error { return s.w.write(slog.LevelInfo, line) }

// Close closes the connection.
func (s *Syslog) Close() error { return s.w.Close() }
