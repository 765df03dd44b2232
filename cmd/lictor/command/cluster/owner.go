package cluster

import (
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"

	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/sys/atomicfile"
)

// serviceName names the systemd unit and its user.
const serviceName = "lictor"

// An owner receives the files that root creates for it. A nil owner leaves them to the current user.
type owner struct{ uid, gid int }

func parseOwner(uid, gid string) *owner {
	u, uidErr := strconv.Atoi(uid)
	g, gidErr := strconv.Atoi(gid)
	if uidErr != nil || gidErr != nil || os.Geteuid() != 0 {
		return nil
	}
	return &owner{u, g}
}

// sudoUser returns the user who ran the command through sudo.
func sudoUser(c *cli.Console) *owner { return parseOwner(c.Getenv("SUDO_UID"), c.Getenv("SUDO_GID")) }

// agentUser returns the owner of the data directory. For an empty directory of root, it returns the service's user.
func (h *host) agentUser() *owner {
	if os.Geteuid() != 0 {
		return nil
	}
	if o := ownerOf(h.config.DataDir()); o != nil && o.uid != 0 {
		return o
	}
	entries, _ := os.ReadDir(h.config.DataDir())
	inUse := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != "lost+found" })
	u, err := user.Lookup(serviceName)
	if err != nil || inUse || filepath.Clean(h.configDir) != defaultConfigDir {
		return nil
	}
	return parseOwner(u.Uid, u.Gid)
}

// shareWithGroup returns root with the owner's group, for files that the agent may read but not change.
func (o *owner) shareWithGroup() *owner {
	if o == nil {
		return nil
	}
	return &owner{0, o.gid}
}

func (o *owner) own(path string) error {
	if o == nil {
		return nil
	}
	return os.Lchown(path, o.uid, o.gid)
}

// replace writes a file atomically, and gives it to the owner.
func (o *owner) replace(path string, content []byte, mode os.FileMode) error {
	if err := atomicfile.Replace(path, content, mode); err != nil {
		return err
	}
	return o.own(path)
}

// createDir leaves an existing directory alone, because it may be shared storage.
func (o *owner) createDir(path string) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.Mkdir(path, 0o700)); err != nil {
		return err
	}
	return o.own(path)
}

// ownData changes the owner of a data directory and of what create and join write there. It follows no link out of the directory.
func (o *owner) ownData(dir string) error {
	if o == nil {
		return nil
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	own := func(name string, _ fs.DirEntry, err error) error {
		if err == nil {
			err = root.Lchown(name, o.uid, o.gid)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	return errors.Join(own(".", nil, nil), own("lock", nil, nil), fs.WalkDir(root.FS(), config.EnrollmentDir("."), own))
}
