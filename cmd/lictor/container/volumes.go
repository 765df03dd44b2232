package container

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// anonymousVolume matches the source of a volume that Docker, Podman or containerd has created for one container.
var anonymousVolume = regexp.MustCompile(`/[0-9a-f]{64}(/_data)?$`)

// A mount is what is mounted at one of the image's two volumes.
type mount int

const (
	otherMount     mount = iota // nothing, or nothing that outlasts the container
	anonymousMount              // created by the runtime, because the user has mounted nothing there
	lastingMount                // the user's volume or directory
)

// lasting returns the data directory to use in place of dir. If dir is an unused anonymous volume, and the user has mounted the image's
// other volume, that is where the data is meant to go.
func (im Image) lasting(dir string) string {
	consul, lictor := filepath.Join(im.Root, "consul/data"), filepath.Join(im.Root, "data")
	other := map[string]string{consul: lictor, lictor: consul}[filepath.Clean(dir)]
	if other == "" || hasState(dir) {
		return dir
	}
	mounts := im.mounts()
	if mounts[filepath.Clean(dir)] != anonymousMount || mounts[other] != lastingMount {
		return dir
	}
	if !hasState(other) && hasVisibleFiles(other) { // it serves another purpose
		return dir
	}
	return other
}

// mounts returns the mounts by path. It is empty without /proc.
func (im Image) mounts() map[string]mount {
	text, _ := os.ReadFile(filepath.Join(im.Root, "proc/self/mountinfo"))
	mounts := map[string]mount{}
	for line := range strings.Lines(string(text)) {
		// ID PARENT DEVICE SOURCE PATH OPTIONS... - TYPE ...
		fields := strings.Fields(line)
		if len(fields) < 6 {
			continue
		}
		kind := lastingMount
		switch {
		case anonymousVolume.MatchString(fields[3]):
			kind = anonymousMount
		case strings.HasPrefix(fields[5], "ro"), strings.Contains(line, " - tmpfs "):
			kind = otherMount
		}
		mounts[filepath.Join(im.Root, fields[4])] = kind
	}
	return mounts
}

func hasVisibleFiles(dir string) bool {
	entries, _ := os.ReadDir(dir)
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return !strings.HasPrefix(e.Name(), ".") && e.Name() != "lost+found" })
}
