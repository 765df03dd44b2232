// Package spelling compares names, so that an error can suggest the one that was meant.
package spelling

import "strings"

// Distance returns the Levenshtein distance between a and b, in bytes.
func Distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}

// Nearest returns the candidate that name most likely misspells or abbreviates, or "" if none is similar. It ignores case, and
// prefers the earlier of two equally near candidates.
func Nearest(name string, candidates []string) string {
	name = strings.ToLower(name)
	nearest, limit := "", min(max(2, len(name)/3), len(name)-1)
	for _, candidate := range candidates {
		if d := Distance(name, strings.ToLower(candidate)); d <= limit && d < len(candidate) {
			nearest, limit = candidate, d-1
		}
	}
	const minAbbreviation = 3
	if nearest != "" || len(name) < minAbbreviation {
		return nearest
	}
	for _, candidate := range candidates {
		if strings.Contains(strings.ToLower(candidate), name) && (nearest == "" || len(candidate) < len(nearest)) {
			nearest = candidate
		}
	}
	return nearest
}
