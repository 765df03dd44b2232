//go:build linux

package tiers

import "testing"

func TestTagReleases(t *testing.T) {
	const listHead = `printf '# comment\n1.0.0 %s\n' $(git rev-parse --short HEAD) >internal/test/kit/proccluster/releases.txt && `
	p := newProject(t)
	p.write("dist/tag-releases", readFile(t, "dist/tag-releases"))
	p.write("internal/test/kit/proccluster/releases.txt", "1.0.0 0000000\n")
	p.shell(0, "git config user.name test && git config user.email test@example.com")
	p.shell(1, "bash dist/tag-releases")
	p.shell(0, listHead+`bash dist/tag-releases && bash dist/tag-releases && test "$(git describe)" = v1.0.0`)
	p.commit()
	p.shell(1, listHead+"bash dist/tag-releases")
	p.shell(0, `test "$(git describe HEAD^)" = v1.0.0`)
}
