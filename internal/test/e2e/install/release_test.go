//go:build e2e

package install

import (
	"encoding/json"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// The second build differs from the one in bin/dist in its directory, time, umask, time zone and untracked files, and is signed.
func TestReleaseIsReproducibleAndSigned(t *testing.T) {
	s := newShell(t)
	if s.run(`git -C "$REPO" status --porcelain --untracked-files=no`) != "" {
		t.Fatal("commit your changes first: this test compares bin/dist with a build of the last commit")
	}
	const gnupg = `export GNUPGHOME=$PWD/gnupg; `
	t.Cleanup(func() { s.run(gnupg + "gpgconf --kill all") })
	s.run(gnupg + `mkdir -m 700 gnupg; gpg --batch --passphrase= --quick-generate-key release@example.com ed25519`)
	s.run(gnupg + `umask 077; git clone "file://$REPO" --depth=1 src; touch src/{docs,dist/helm/lictor}/untracked
		TZ=Asia/Tokyo make -C src dist PLATFORMS=linux/$ARCH DISCOVER_PLATFORMS="$DISCOVER_PLATFORMS" SIGNING_KEY=release@example.com`)
	s.expect(`grep -cE '\.(tar\.gz|deb|rpm|tgz|json)$' src/bin/dist/SHA256SUMS`, "7")
	s.expect(`comm -23 <(sort src/bin/dist/SHA256SUMS) <(sort "$DIST"/SHA256SUMS)`, "")

	const verify = gnupg + `cd src/bin/dist; gpg --verify SHA256SUMS.sig SHA256SUMS`
	s.run(verify)
	s.run(`echo >>src/bin/dist/SHA256SUMS`)
	if s.command(verify).Run() == nil {
		t.Error("the signature is valid for modified checksums")
	}

	out, err := s.command(gnupg + `cd src; GO=go GO_LDFLAGS=-s VERSION=1.2.3 SIGNING_KEY=unknown@example.com dist/release linux/$ARCH`).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "cannot sign with SIGNING_KEY=unknown@example.com") || strings.Contains(string(out), "building") {
		t.Errorf("an unknown key must stop the release before it builds: %v\n%s", err, out)
	}
}

func TestSBOMDescribesTheArchive(t *testing.T) {
	s := newShell(t)
	s.run(`tar -xf "$DIST"/*_linux_$ARCH.tar.gz`)
	var bom struct {
		BOMFormat  string
		Components []struct {
			Name, Version, PURL string
			Hashes              []struct{ Content string }
		}
	}
	if err := json.Unmarshal([]byte(s.run(`cat "$DIST"/*_linux_$ARCH.cdx.json`)), &bom); err != nil || bom.BOMFormat != "CycloneDX" {
		t.Fatalf("format %q, error %v", bom.BOMFormat, err)
	}
	var listed []string
	for _, c := range bom.Components {
		listed = append(listed, c.Name, c.Name+" "+c.Version)
		for _, hash := range c.Hashes {
			listed = append(listed, c.Name+" "+hash.Content)
		}
	}
	want := strings.Split(s.run(`cd lictor_*; sha256sum lictor lictor-k8s | awk '{ print $2, $1 }'
		go version -m . | awk '$1 == "dep" && $2 != "lictor" { print $2, $3 }'`), "\n")
	for _, component := range append(want, "preact", "stdlib "+strings.TrimPrefix(runtime.Version(), "go")) {
		if !slices.Contains(listed, component) {
			t.Errorf("the SBOM lacks %s", component)
		}
	}
	if slices.Contains(listed, "eslint") {
		t.Error("the SBOM lists a development tool")
	}
}
