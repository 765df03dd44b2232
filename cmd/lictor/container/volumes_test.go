package container

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/agent/config"
)

func TestDataGoesToTheMountedVolume(t *testing.T) {
	id := strings.Repeat("5c", 32)
	var (
		anonymous  = "/var/lib/docker/volumes/" + id + "/_data %s rw master:1 - ext4 /dev/sda1 rw"
		containerd = "/var/lib/containerd/containers/" + id + "/volumes/" + id + " %s rw - ext4 /dev/sda1 rw"
	)
	const (
		named    = "/var/lib/docker/volumes/lictor/_data %s rw master:1 - ext4 /dev/sda1 rw"
		readOnly = "/srv/lictor %s ro,relatime - ext4 /dev/sda1 rw"
		tmpfs    = "/ %s rw - tmpfs tmpfs rw"
		none     = "/ /elsewhere%s rw - ext4 /dev/sda1 rw"
	)
	for name, c := range map[string]struct{ data, consul, flag, file, want string }{
		"own command, volume at /data":            {named, anonymous, "", "", "data"},
		"own command, volume at /consul/data":     {anonymous, named, "", "", "consul/data"},
		"default command, volume at /data":        {named, anonymous, "data", "", "data"},
		"default command, volume at /consul/data": {anonymous, named, "data", "", "consul/data"},
		"containerd":                        {containerd, named, "data", "", "consul/data"},
		"second container":                  {anonymous, named, "data", "consul/data/node-id", "consul/data"},
		"hidden file":                       {named, anonymous, "", "data/.gitkeep", "data"},
		"state in the anonymous volume":     {named, anonymous, "", "consul/data/node-id", "consul/data"},
		"volume with other files":           {named, anonymous, "", "data/check.sh", "consul/data"},
		"read-only volume":                  {readOnly, anonymous, "", "", "consul/data"},
		"tmpfs":                             {tmpfs, anonymous, "", "", "consul/data"},
		"no volume":                         {anonymous, anonymous, "data", "", "data"},
		"both volumes":                      {named, named, "data", "", "data"},
		"runtime without anonymous volumes": {named, none, "", "", "consul/data"},
		"another directory":                 {named, anonymous, "srv", "", "srv"},
	} {
		im := Image{Root: t.TempDir(), Getenv: func(string) string { return "" }}
		files := map[string]string{"proc/self/mountinfo": fmt.Sprintf("30 20 8:1 "+c.data+"\n31 20 8:1 "+c.consul+"\n", "/data", "/consul/data")}
		if c.file != "" {
			files[c.file] = ""
		}
		for path, text := range files {
			path = filepath.Join(im.Root, path)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		flags := []config.FlagValue{{Name: "bind", Value: "127.0.0.1"}}
		if c.flag != "" {
			flags = append(flags, config.FlagValue{Name: "data-dir", Value: filepath.Join(im.Root, c.flag)})
		}
		loaded, err := im.Load(flags)
		if err != nil {
			t.Fatal(name, err)
		}
		if got, want := loaded.Config.Node.DataDir, filepath.Join(im.Root, c.want); got != want {
			t.Errorf("%s: the data directory is %s, want %s", name, got, want)
		}
	}
}
