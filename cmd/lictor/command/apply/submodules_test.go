package apply

import (
	"os"
	"path/filepath"
	"testing"

	"lictor/cmd/lictor/cli"
)

func TestMissingSubmoduleStopsOnlyItsDeletions(t *testing.T) {
	key := change{Action: actionDelete, Type: typeKey, Name: "shop/db/host"}
	entry := change{Action: actionDelete, Type: typeEntry, Name: "service-defaults/web"}
	for _, c := range []struct {
		empty   string
		files   map[string]string
		change  change
		refused bool
	}{
		{"kv/shop/db", map[string]string{".gitmodules": ""}, key, true},
		{"kv", map[string]string{"cluster/.gitmodules": ""}, key, true},
		{"values/shop", map[string]string{".gitmodules": ""}, key, true},
		{"kv/shop/db", map[string]string{"cluster/kv/shop/.gitmodules": ""}, key, true},
		{"config/team", map[string]string{".gitmodules": ""}, entry, true},
		{"policies/team", map[string]string{".gitmodules": ""}, change{Action: actionDelete, Type: typePolicy, Name: "team/web"}, true},
		{"kv/shop/db", nil, key, false},
		{"kv/shop/db", map[string]string{".gitmodules": "", "cluster/.git": ""}, key, false},
		{"kv/shop/db", map[string]string{".gitmodules": "", "cluster/kv/shop/db/.git": ""}, key, false},
		{"kv/shop/d", map[string]string{".gitmodules": ""}, key, false},
		{"policies/team", map[string]string{".gitmodules": ""}, entry, false},
		{"kv/shop/db", map[string]string{".gitmodules": ""}, change{Action: actionCreate, Type: typeKey, Name: key.Name}, false},
	} {
		repository := writeFolder(t, c.files)
		for _, dir := range []string{".git", "cluster/" + c.empty} {
			if err := os.MkdirAll(filepath.Join(repository, dir), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		f, err := loadFolder(filepath.Join(repository, "cluster"), new(cli.Progress))
		if err != nil {
			t.Fatal(err)
		}
		p := &plan{keys: []*change{&c.change}}
		if err := p.refuseMissingSubmodules(f); (err != nil) != c.refused {
			t.Errorf("%s beside %q, to %s %s: got %v", c.empty, c.files, c.change.Action, c.change.label(), err)
		}
	}
}
