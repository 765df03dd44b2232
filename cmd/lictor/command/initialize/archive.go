package initialize

import (
	"archive/tar"
	"bytes"
	"context"
	"flag"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"lictor/cmd/lictor/certfile"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/sys/atomicfile"
	"lictor/internal/foundation/tlsconfig"
)

// prometheusDir is where dist/monitoring/prometheus.yaml expects its files.
const prometheusDir = "/etc/prometheus/lictor"

// NewArchive implements "lictor init archive".
func NewArchive(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	var d dirFlags
	d.declare(fs)
	force := forceFlag(fs)
	return func(ctx context.Context, args []string) error {
		if len(args) != 1 {
			return cli.Usagef("Expected one argument, an agent or prometheus, got %d", len(args))
		}
		cl, err := d.load(nil)
		if err != nil {
			return err
		}
		if err := cl.requireCurrent(ctx, c, *force); err != nil {
			return err
		}
		var whole bytes.Buffer // so that an error leaves no partial archive to extract
		out := archive{tar.NewWriter(&whole)}
		if args[0] == "prometheus" {
			err = out.prometheus(cl)
		} else {
			err = out.agent(c, cl, args[0])
		}
		if err == nil {
			err = out.Close()
		}
		if err == nil {
			_, err = whole.WriteTo(c.Out)
		}
		return err
	}
}

// An archive has paths relative to a host's root directory. It names owners, which tar looks up on the host.
type archive struct{ *tar.Writer }

// access is the owner, group and mode of an archive's entry.
type access struct {
	user, group string
	mode        fs.FileMode
}

func (ar archive) agent(c *cli.Console, cl *cluster, name string) error {
	a, err := cl.find(name)
	if err != nil {
		return err
	}
	if _, err := tlsconfig.LoadKeyPair(cl.path(a.dir, "cert.pem"), cl.path(a.dir, "key.pem")); err != nil {
		return cli.Failf("Error loading the certificate of %s: %w. lictor init renew issues a new one", a.Name, err)
	}
	if cert, err := readCertificate(cl.path(a.dir, "cert.pem")); err == nil && time.Now().After(cert.NotAfter) {
		return cli.Failf("The certificate of %s has expired. Use the current copy of %s, or run lictor init renew", a.Name, cl.dir)
	}
	cl.warnOverridden(c, a)
	// Only the default directory is created: an entry for an operator's path could change the owner of a shared one.
	if backup, _ := readSettings(cl.path(a.dir, backupFile)); backup.value("snapshot_agent.local_storage.path") == backupDir {
		if err := ar.directory(backupDir, access{"lictor", "lictor", 0o700}); err != nil {
			return err
		}
	}
	return ar.tree(cl.path(a.dir), cl.ConfigDir, func(name string, mode fs.FileMode) access {
		switch ext := path.Ext(name); {
		case mode.IsDir():
			return access{"root", "lictor", 0o750}
		case name == "ca.pem" || name == "cert.pem":
			return access{"root", "lictor", certfile.PublicMode}
		case ext == ".hcl" || ext == ".json":
			return access{"root", "lictor", 0o640}
		}
		return access{"lictor", "lictor", mode & 0o700}
	})
}

func (ar archive) prometheus(cl *cluster) error {
	if !cl.Production {
		return cli.Failf("%s has no Prometheus configuration, because it was written without -production", cl.dir)
	}
	if err := ar.directory(prometheusDir, access{"root", "root", 0o755}); err != nil {
		return err
	}
	return ar.tree(cl.path("prometheus"), prometheusDir, func(name string, mode fs.FileMode) access {
		switch ext := path.Ext(name); {
		case mode.IsDir():
			return access{"root", "prometheus", 0o750}
		case name == "ca.pem" || ext == ".yaml" || ext == ".json":
			return access{"root", "root", certfile.PublicMode}
		}
		return access{"root", "prometheus", 0o640}
	})
}

// tree adds the contents of a directory under the path to. It follows symbolic links to files.
func (ar archive) tree(from, to string, accessTo func(name string, mode fs.FileMode) access) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || name == "." || strings.HasSuffix(name, atomicfile.Temporary) {
			return err
		}
		if e.IsDir() {
			return ar.directory(path.Join(to, name), accessTo(name, fs.ModeDir))
		}
		info, err := os.Stat(filepath.Join(from, name))
		if err != nil {
			return err
		}
		content, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			return err
		}
		h := header(path.Join(to, name), accessTo(name, info.Mode()), info.ModTime())
		h.Size = int64(len(content))
		if err := ar.WriteHeader(h); err != nil {
			return err
		}
		_, err = ar.Write(content)
		return err
	})
}

func (ar archive) directory(name string, a access) error {
	return ar.WriteHeader(header(name+"/", a, time.Now().Add(-time.Minute))) // tar warns about a time in the host's future
}

// header uses the PAX format for its precise timestamps, from which an agent detects a changed certificate.
func header(name string, a access, modified time.Time) *tar.Header {
	return &tar.Header{Name: strings.TrimPrefix(name, "/"), Uname: a.user, Gname: a.group, Mode: int64(a.mode), ModTime: modified, Format: tar.FormatPAX}
}
