//go:build e2e && linux

package calendar

import (
	"cmp"
	"fmt"
	"path/filepath"
	"testing"
)

// TestOldBackup restores a snapshot whose agents' and services' certificates expired long ago, and then rebuilds the cluster from it.
// Both follow docs/operations/backup.md. All client agents must return by themselves, also one that the snapshot does not know.
func TestOldBackup(t *testing.T) {
	s := newSite(t, 0)
	c := s.startProduction()
	snapshot := s.admin.path("/home/backup.snap")
	c.servers[0].sh(fmt.Sprintf("lictor kv put drill saved && lictor snapshot save '%s'", snapshot))

	s.advance(year)
	s.check("after a year")
	late := c.newClient()
	c.join(late, "client")
	s.check("after another client agent has joined")

	c.servers[0].sh(fmt.Sprintf("lictor kv put drill changed && lictor snapshot restore '%s'", snapshot))
	c.require("the new client agent reads the snapshot's data", func() error {
		value, err := late.api().Get("drill")
		return cmp.Or(err, expect(value == "saved", "the key is %q", value))
	})
	s.check("after the restore")

	for _, h := range c.servers {
		h.powerOff()
	}
	c.servers, c.dir = nil, filepath.Join(t.TempDir(), "admin")
	c.create(fmt.Sprintf("-from-snapshot='%s'", snapshot))
	s.check("after the rebuild")

	s.advance(40 * day)
	s.check("after all certificates of the lost servers have expired")
}
