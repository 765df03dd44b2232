//go:build e2e

package upgrade

import "strings"

// keptFile stays in the folder that verifyFeaturesOf0130 applies.
const keptFile = "kv/@/applied/kept"

// appliedFolder returns a folder for lictor apply with these files, in which "@" stands for the dataset.
func (d dataset) appliedFolder(a *agent, files map[string]string) string {
	expanded := archive{}
	for name, content := range files {
		expanded[d.expand(name)] = []byte(d.expand(content))
	}
	return expanded.extract(a.t)
}

// writeFeaturesOf0130 applies a folder with each kind of object, so that the dataset has an inventory.
func (d dataset) writeFeaturesOf0130(server *agent) {
	server.t.Helper()
	folder := d.appliedFolder(server, map[string]string{
		keptFile:                 "kept",
		"kv/@/applied/Pruned":    "pruned",
		"policies/@-Applied.hcl": `key_prefix "@/applied/" { policy = "read" }`,
		"config/applied.hcl":     `Kind = "service-defaults", Name = "@-applied", Protocol = "http"`,
	})
	server.run("apply", d.expand("-prune=@"), folder)
	d.verifyFeaturesOf0130(server)
}

// verifyFeaturesOf0130 checks that the server's binary would prune exactly the recorded objects whose files are gone.
func (d dataset) verifyFeaturesOf0130(server *agent) {
	server.t.Helper()
	folder := d.appliedFolder(server, map[string]string{keptFile: "kept"})
	out, err := server.CLI("apply", "-dry-run", "-allow-delete-all", d.expand("-prune=@"), folder).Run() // exits with 2, because something would change
	plan := strings.Join(strings.Fields(out), " ")
	for _, want := range []string{
		"delete key @/applied/Pruned", "delete policy @-Applied", "delete config service-defaults/@-applied", "0 to create, 0 to update, 3 to delete",
	} {
		if !strings.Contains(plan, d.expand(want)) {
			server.t.Errorf("the plan lacks %q: %v\n%s", d.expand(want), err, out)
		}
	}
}
