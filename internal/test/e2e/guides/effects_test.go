//go:build e2e && linux

package guides

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/test/kit/manual"
	"lictor/internal/test/kit/proccluster"
)

// pageEffects has a console block for each section, by page and heading, whose commands show no output that TestPages could compare.
var pageEffects = map[string]map[string]string{
	"docs/reference/kv-history.md": {
		"See what changed": `
$ lictor kv history app/color
Key  Revision  Operation  Time  Bytes  Flags  Accessor  Author  Note
app/color  19  set  2026-03-02T09:14:07Z  4  0  -  -  new brand
app/color  18  set  2026-03-02T09:14:02Z  3  0  -  -
$ lictor kv diff app/color | grep '^[-+][a-z]'
-red
+blue`,
		"Roll back a key": `
$ lictor kv get app/color
red
$ lictor kv delete app/color
Success! Deleted key: app/color
$ lictor kv history -deleted app/ | awk 'NR > 1 { print $1, $3 }'
app/color delete
$ lictor kv rollback app/color
Success! Rolled back app/color to revision 20
$ lictor kv get app/color
red`,
		"Roll back a prefix": `
$ lictor kv get -recurse app/
app/color:red
app/db:db1
$ lictor kv delete app/db
Success! Deleted key: app/db
$ lictor kv put app/tmp x
Success! Data written to: app/tmp`,
		"Roll back from a snapshot": `
$ lictor kv get -recurse app/
app/color:red
app/db:db1`,
	},
	"docs/reference/quotas.md": {
		"Limit a tenant's data": `
$ lictor quota list | grep -o '^team-a-[a-z]*' | sort -u
team-a-kv
team-a-services
$ lictor quota set -max-keys=1 team-a-kv
Quota team-a-kv set for keys team-a/* in enforce mode
$ lictor kv put team-a/1 x
Success! Data written to: team-a/1
$ lictor kv put team-a/2 x
Error! Failed writing data: Unexpected response code: 409 (quota "team-a-kv" exceeded: MaxKeys is 1, usage is 1 and this request adds 1)`,
		"Limit a token's requests": `
$ curl -s -o /dev/null -X PUT -d x -w '%{http_code} %header{retry-after}\n' 'localhost:8500/v1/kv/other?[1-20]' | grep '^429 [1-9]' | tail -1
429 ...`,
	},
	"docs/mesh/ca.md": {
		"Remove a root": `
$ curl -s localhost:8500/v1/connect/ca/roots | jq -c '[.Roots[].Active]'
[true]`,
	},
}

// TestPagesHaveTheirEffects follows each page, and checks after a section that its commands did what its text says.
func TestPagesHaveTheirEffects(t *testing.T) {
	t.Parallel()
	repo, err := filepath.Abs("../../../..")
	proccluster.Must(t, err)
	for name, effects := range pageEffects {
		t.Run("effects-of-"+filepath.Base(name), func(t *testing.T) {
			t.Parallel()
			followWithEffects(t, repo, name, maps.Clone(effects))
		})
	}
}

// followWithEffects appends each console block to its section, and runs the page.
func followWithEffects(t *testing.T, repo, name string, effects map[string]string) {
	sections := strings.Split(readPage(t, os.DirFS(repo), name), "\n## ")
	for i, section := range sections {
		heading, _, _ := strings.Cut(section, "\n")
		if block, ok := effects[heading]; ok {
			sections[i] += "\n```console" + block + "\n```\n"
			delete(effects, heading)
		}
	}
	for heading := range effects {
		t.Fatalf("%s has no section %q", name, heading)
	}
	page, err := manual.Parse(name, strings.Join(sections, "\n## "))
	proccluster.Must(t, err)
	startShell(t, repo).RunPage(t, page)
}
