//go:build e2e && linux

package production

import (
	"slices"
	"strings"
)

// A clusterKind selects the code blocks of a page whose steps differ by kind of cluster.
type clusterKind int

const (
	enrolledCluster clusterKind = iota
	directoryCluster
	plainCluster
)

// kindLabels has the kinds that each label addresses. A heading covers its subsection, and a bold label the block after its paragraph.
var kindLabels = map[string][]clusterKind{
	"### With enrollment":     {enrolledCluster},
	"### Without enrollment":  {directoryCluster, plainCluster},
	"**Enrollment:**":         {enrolledCluster},
	"**Without enrollment:**": {directoryCluster, plainCluster},
	"**Cluster directory:**":  {directoryCluster},
	"**Plain cluster:**":      {plainCluster},
}

// enrollmentSections are the sections of servers.md that apply only to a cluster with enrollment.
var enrollmentSections = []string{"Host names", "Images and autoscaling"}

// skips reports whether a paragraph starts with a label for other kinds.
func (k clusterKind) skips(paragraph string) bool {
	for label, kinds := range kindLabels {
		if strings.HasPrefix(paragraph, label) {
			return !slices.Contains(kinds, k)
		}
	}
	return false
}

// filter blanks the code blocks for other kinds, so that the rest keep their line numbers. A labelled block must have no empty line.
func (k clusterKind) filter(page string) string {
	paragraphs := strings.Split(page, "\n\n")
	var heading, previous string
	for i, paragraph := range paragraphs {
		if strings.HasPrefix(paragraph, "#") {
			heading = paragraph
		}
		if strings.HasPrefix(paragraph, "```") && (k.skips(heading) || k.skips(previous)) {
			paragraphs[i] = strings.Repeat("\n", strings.Count(paragraph, "\n"))
		}
		previous = paragraph
	}
	return strings.Join(paragraphs, "\n\n")
}
