//go:build e2e

package install

import (
	"os"
	"os/exec"
	"testing"
)

// makeRoot builds a minimal root file system with the real user tools and a systemctl that only logs. The package managers
// chroot into it to run the maintainer scripts, so the host's users and services do not change.
const makeRoot = `
mkdir -p root/{etc,dev,tmp,bin,usr/bin,run/systemd/system,var/tmp,var/lib/dpkg}
for tool in sh getent groupadd useradd install chgrp stat cat mv rm sync; do
	cp "$(type -P $tool)" root/bin/
	ldd root/bin/$tool | grep -o '/[^ ]*' | xargs cp --parents -t root
done
echo root:x:0:0::/:/bin/sh >root/etc/passwd
echo root:x:0: >root/etc/group
touch root/dev/null
printf '#!/bin/sh\necho "$*" >>/systemctl.log\n' >root/bin/systemctl
chmod +x root/bin/systemctl`

// The package managers get no input, so a prompt fails the test. The host's dpkg.cfg must not answer one either.
const (
	dpkg = `dpkg --root="$PWD/root" --log=dpkg.log --force-depends --force-unsafe-io --refuse-confold,confnew,confdef `
	rpm  = `rpm --root="$PWD/root" --nodeps --noplugins `
)

func needsRootAnd(t *testing.T, tool string) {
	if _, err := exec.LookPath(tool); err != nil || os.Geteuid() != 0 {
		t.Skipf("needs root and %s", tool)
	}
}

func TestPackageLifecycle(t *testing.T) {
	const (
		deb  = dpkg + `-i "$DIST"/lictor_*_$ARCH.deb`
		file = ` --nosignature "$DIST"/lictor_*_$ARCH.rpm`
		// The calls that change the state of a service.
		serviceCalls = `sed -E '/daemon-reload|is-active/d' root/systemctl.log`
	)
	// Reinstalling runs the scripts with the same arguments as an upgrade.
	for _, c := range []struct{ tool, install, upgrade, remove string }{
		{"dpkg", deb, deb, dpkg + "--purge lictor"},
		{"rpm", rpm + "-i" + file, rpm + "--reinstall" + file, rpm + "-e lictor"},
	} {
		t.Run(c.tool, func(t *testing.T) {
			needsRootAnd(t, c.tool)
			s := newShell(t)
			s.run(makeRoot)
			s.run(c.install)
			s.expect(`chroot root /bin/stat -c '%U:%G %a' /var/lib/lictor /etc/lictor.d /etc/lictor.d/0-defaults.hcl /usr/bin/lictor`,
				"lictor:lictor 700\nroot:lictor 750\nroot:lictor 640\nroot:root 755")
			s.expect(`chroot root /bin/stat -c '%U:%G %a' /var/backups/lictor`, "lictor:lictor 700")
			s.checkStamp("root/usr/bin/lictor")
			s.checkAutoJoinHelper("root/usr/bin")

			s.run(`echo data >root/var/lib/lictor/state; cd root/etc/lictor.d; echo edited >0-defaults.hcl; echo added >agent.hcl`)
			s.run(c.upgrade)
			s.expect("cat root/var/lib/lictor/state root/etc/lictor.d/*.hcl", "data\nedited\nadded")
			s.expect(serviceCalls, "")

			s.run(c.remove + "; test ! -e root/usr/bin/lictor")
			s.expect("cat root/var/lib/lictor/state root/etc/lictor.d/agent.hcl; grep -c ^lictor: root/etc/passwd", "data\nadded\n1")
			s.expect(serviceCalls, "stop lictor.service\ndisable lictor.service")
		})
	}
}
