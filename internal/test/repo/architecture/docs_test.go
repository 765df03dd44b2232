package architecture

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
)

var (
	markdownFence   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	markdownCode    = regexp.MustCompile("`[^`\n]*`")
	markdownLink    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	markdownHeading = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	notInAnchor     = regexp.MustCompile(`[^\pL\pN _-]`)
)

// A markdownPage holds the text of a Markdown file, its relative links and the anchors of its headings.
type markdownPage struct {
	links   []string
	anchors []string
	text    string
}

// parseMarkdown skips code, and derives anchors from headings as GitHub does.
func parseMarkdown(text string) markdownPage {
	page := markdownPage{text: text}
	text = markdownFence.ReplaceAllString(text, "")
	for _, m := range markdownLink.FindAllStringSubmatch(markdownCode.ReplaceAllString(text, ""), -1) {
		if !strings.Contains(m[1], ":") {
			page.links = append(page.links, m[1])
		}
	}
	for _, m := range markdownHeading.FindAllStringSubmatch(text, -1) {
		title := strings.ToLower(strings.TrimSpace(markdownLink.ReplaceAllString(m[1], "")))
		base := strings.ReplaceAll(notInAnchor.ReplaceAllString(title, ""), " ", "-")
		anchor := base
		for n := 1; slices.Contains(page.anchors, anchor); n++ {
			anchor = fmt.Sprintf("%s-%d", base, n)
		}
		page.anchors = append(page.anchors, anchor)
	}
	return page
}

// markdownPages parses the Markdown files in repo, by path. It skips build output and installed dependencies.
func markdownPages(t *testing.T, repo fs.FS) map[string]markdownPage {
	t.Helper()
	skipped := []string{"bin", "node_modules", "test-results", "playwright-report"}
	pages := map[string]markdownPage{}
	err := fs.WalkDir(repo, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if entry.IsDir() && (strings.HasPrefix(entry.Name(), ".") || slices.Contains(skipped, entry.Name())) {
			return fs.SkipDir
		}
		if path.Ext(name) != ".md" {
			return nil
		}
		text, err := fs.ReadFile(repo, name)
		pages[name] = parseMarkdown(string(text))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

// resolveLink returns the path and the anchor that a link in the file from refers to.
func resolveLink(from, link string) (target, anchor string) {
	file, anchor, _ := strings.Cut(link, "#")
	if file == "" {
		return from, anchor
	}
	return path.Join(path.Dir(from), file), anchor
}

func TestParseMarkdown(t *testing.T) {
	page := parseMarkdown("# The `a_b.go` file\n[a](a.md#x) [b](https://example.com) `[c](c.md)`\n```sh\n# [d](d.md)\n```\n## Limits\n## Limits\n")
	if want := []string{"a.md#x"}; !slices.Equal(page.links, want) {
		t.Errorf("links are %q, want %q", page.links, want)
	}
	if want := []string{"the-a_bgo-file", "limits", "limits-1"}; !slices.Equal(page.anchors, want) {
		t.Errorf("anchors are %q, want %q", page.anchors, want)
	}
}

func TestMarkdownLinksResolve(t *testing.T) {
	repo := os.DirFS("../../../..")
	pages := markdownPages(t, repo)
	for name, page := range pages {
		for _, link := range page.links {
			target, anchor := resolveLink(name, link)
			if _, err := fs.Stat(repo, target); err != nil {
				t.Errorf("%s: link %s: %v", name, link, err)
			} else if anchor != "" && path.Ext(target) == ".md" && !slices.Contains(pages[target].anchors, anchor) {
				t.Errorf("%s: link %s: %s has no such heading", name, link, target)
			}
		}
	}
}

func TestLinksResolveInReleaseArchive(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("releases are built on Linux")
	}
	out, err := exec.Command("../../../../dist/manual").Output()
	if err != nil {
		t.Fatalf("dist/manual: %v", err)
	}
	paths := strings.Fields(string(out))
	shipped := func(name string) bool {
		return slices.ContainsFunc(paths, func(p string) bool { return name == p || strings.HasPrefix(name, p+"/") })
	}
	if !shipped("README.md") || !shipped("docs/README.md") {
		t.Fatalf("dist/manual omits the README or the index: %q", paths)
	}
	for name, page := range markdownPages(t, os.DirFS("../../../..")) {
		for _, link := range page.links {
			if target, _ := resolveLink(name, link); shipped(name) && !shipped(target) {
				t.Errorf("%s: link %s is dead in a release archive: outside docs, link to a file instead of a directory", name, link)
			}
		}
	}
}

func TestEveryPageIsInTheIndex(t *testing.T) {
	const index = "docs/README.md"
	pages := markdownPages(t, os.DirFS("../../../.."))
	if len(pages[index].links) == 0 {
		t.Fatalf("%s is missing or has no links", index)
	}
	listed := map[string]bool{index: true}
	for _, link := range pages[index].links {
		target, _ := resolveLink(index, link)
		listed[target] = true
	}
	for name := range pages {
		if strings.HasPrefix(name, "docs/") && !listed[name] {
			t.Errorf("%s is not listed in %s", name, index)
		}
	}
}
