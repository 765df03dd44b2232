//go:build e2e

package install

import (
	"fmt"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

const (
	configDir = "root/etc/lictor.d"
	defaults  = configDir + "/0-defaults.hcl"
	// describeConfig prints the name, type, permissions, owner, link target and content of each file in the configuration directory.
	describeConfig = `find ` + configDir + ` -mindepth 1 -printf '%P %y %m %U:%G %l\n' -xtype f -exec cat {} \;`
	editDefaults   = `echo 'datacenter = "edited"' >>` + defaults
)

// changes are what an operator may have done to 0-defaults.hcl.
var changes = map[string]string{
	"unedited":      ":",
	"edited":        editDefaults,
	"permissions":   "chmod 604 " + defaults + "; chown 12:34 " + defaults,
	"deleted":       "rm " + defaults,
	"link":          editDefaults + "; mv " + defaults + " root/etc/site.hcl; ln -s ../site.hcl " + defaults,
	"dangling link": "ln -sf ../missing.hcl " + defaults,
}

// ownerPackage defines a package that owns 0-defaults.hcl, as the first packages did. A host's package database remembers that.
const ownerPackage = `{name: lictor, arch: $ARCH, version: 0.0.1, maintainer: Lictor, contents: [
	{src: "$REPO/dist/package/0-defaults.hcl", dst: /etc/lictor.d/0-defaults.hcl, type: config|noreplace, file_info: {mode: 0640}}]}`

// buildPackages builds ownerPackage, the package of the previous release, and two versions of the working tree's, in one directory each.
// They hold a stand-in for the binary, so that an installation takes milliseconds.
func buildPackages(t *testing.T) string {
	s, previous := newShell(t), proccluster.Previous()
	s.run(`printf '#!/bin/sh\n[ "$1" != man-pages ] || install -D -m 644 /dev/null "$2/lictor.1"\n' >lictor; chmod +x lictor
		build() { "$REPO/.ci/build-package" $1 $2 lictor ${3:-$2}; }
		build ` + previous.Commit + " " + previous.Version + ` previous
		build . 9.0.0; build . 9.1.0`)
	s.run("cat >owner.yaml <<END\n" + ownerPackage + "\nEND\n" + `nfpm=$(go -C "$REPO/dist/tools" tool -n nfpm); mkdir owner
		for format in deb rpm; do "$nfpm" package -f owner.yaml -p $format -t owner/lictor.$format; done`)
	return s.dir
}

// A packageHost is a root file system with a package manager.
type packageHost struct {
	shell
	tool, packages string
}

func newPackageHost(t *testing.T, tool, packages string) packageHost {
	needsRootAnd(t, tool)
	t.Parallel()
	h := packageHost{newShell(t), tool, packages}
	h.run(makeRoot)
	return h
}

func (h packageHost) deb(version string) string {
	return fmt.Sprintf("%q", h.packages+"/"+version+"/lictor.deb")
}

// install returns a script that installs, upgrades to, downgrades to or reinstalls each version in turn.
func (h packageHost) install(versions ...string) (script string) {
	for _, version := range versions {
		if h.tool == "dpkg" {
			script += dpkg + "-i " + h.deb(version) + "\n"
		} else {
			script += fmt.Sprintf(rpm+"-U --oldpackage --replacepkgs --nosignature %q\n", h.packages+"/"+version+"/lictor.rpm")
		}
	}
	return script
}

// keepsConfig runs a script that must not change the configuration directory.
func (h packageHost) keepsConfig(script string) {
	h.Helper()
	before := h.run(describeConfig)
	output := h.run(script)
	if after := h.run(describeConfig); after != before {
		h.Errorf("%s\n%s\nchanged the configuration from:\n%s\nto:\n%s", script, output, before, after)
	}
}

func (h packageHost) expectNewDefaults() {
	h.Helper()
	h.expect(`cmp "$REPO/dist/package/0-defaults.hcl" `+defaults+`; chroot root /bin/stat -c '%U:%G %a' /etc/lictor.d/0-defaults.hcl`, "root:lictor 640")
}

func TestDefaultsFile(t *testing.T) {
	packages := buildPackages(t)
	run := func(tool, name string, test func(packageHost)) {
		t.Run(tool+"/"+name, func(t *testing.T) { test(newPackageHost(t, tool, packages)) })
	}
	for _, tool := range []string{"dpkg", "rpm"} {
		for _, from := range []string{"owner", "previous"} {
			for name, change := range changes {
				run(tool, "upgrade/"+from+"/"+name, func(h packageHost) {
					h.run(h.install(from) + change)
					h.keepsConfig(h.install("9.0.0", "9.1.0"))
				})
			}
		}
		run(tool, "file before the first installation", testExistingDefaults)
		run(tool, "rollback", testRollback)
	}
	run("dpkg", "remove and purge", testRemoveAndPurge)
	run("dpkg", "interrupted", testInterruptedInstallations)
	run("rpm", "erase", testErase)
}

func testExistingDefaults(h packageHost) {
	h.run("mkdir " + configDir + "; " + editDefaults)
	h.keepsConfig(h.install("9.0.0"))
}

func testRollback(h packageHost) {
	h.run(h.install("previous") + editDefaults)
	h.keepsConfig(h.install("9.0.0", "previous"))
	h.keepsConfig(h.install("9.0.0"))
}

func testRemoveAndPurge(h packageHost) {
	h.run(h.install("owner", "9.0.0"))
	// At first dpkg knows the file as an obsolete conffile. After the purge it does not know it at all.
	for range 2 {
		h.run(editDefaults)
		h.keepsConfig(dpkg + "--remove lictor; " + h.install("9.1.0"))
		h.run(dpkg + "--purge lictor; test ! -e " + configDir)
		h.run(h.install("9.0.0"))
		h.expectNewDefaults()
	}
	h.run(changes["deleted"])
	h.keepsConfig(dpkg + "--remove lictor; " + h.install("9.1.0"))
}

func testInterruptedInstallations(h packageHost) {
	unpack := dpkg + "--unpack " + h.deb("9.0.0") + "\n"
	h.run(unpack + h.install("9.0.0"))
	h.expectNewDefaults()

	h.run(dpkg + "--purge lictor; " + h.install("owner") + editDefaults)
	h.keepsConfig(unpack)
	h.keepsConfig(dpkg + "--configure lictor")
	h.run(changes["deleted"])
	h.keepsConfig(unpack + h.install("9.1.0"))
}

func testErase(h packageHost) {
	h.run(h.install("9.0.0") + rpm + "-e lictor; test ! -e " + configDir)
	h.run(h.install("9.0.0") + editDefaults)
	edited := h.run("cat " + defaults)
	h.run(rpm + "-e lictor; " + h.install("9.0.0"))
	h.expectNewDefaults()
	h.expect("cat "+defaults+".rpmsave", edited)
}
