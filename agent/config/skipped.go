package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// unrelatedSuffixes end the names of files that are often stored beside a configuration: credentials, scripts and editors' backups.
var unrelatedSuffixes = strings.Fields(".pem .crt .cer .cert .csr .der .p12 .pfx .srl .key .pub .token .jwt .hclic .env .sh .py .md .bak .orig .tmp ~ #")

// warnSkippedFiles names the files of a configuration directory that are not loaded because of their extension.
func (l *Loaded) warnSkippedFiles(dir string) {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() { // expandPath reports errors
		return
	}
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		name := strings.ToLower(e.Name())
		unrelated := slices.ContainsFunc(unrelatedSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
		if unrelated || strings.HasPrefix(name, ".") || formatOf(e.Name()) != "" {
			continue
		}
		file := filepath.Join(dir, e.Name())
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
			l.Warnings = append(l.Warnings, fmt.Sprintf("skipping file %s: the name must end in .hcl or .json", file))
		}
	}
}
