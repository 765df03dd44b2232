//go:build e2e && linux

package kubernetes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// openLog opens the log of a pod or a control plane program for appending. A replacement pod of the same name continues the file.
func openLog(dir, namespace, name string) (*os.File, error) {
	return os.OpenFile(filepath.Join(dir, "logs", namespace+"_"+name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
}

// tailLogs returns the last lines of each log whose name starts with prefix.
func tailLogs(dir, prefix string) string {
	const maxLines = 25
	var out strings.Builder
	paths, _ := filepath.Glob(filepath.Join(dir, "logs", prefix+"*"))
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			text = []byte(err.Error())
		}
		fmt.Fprintf(&out, "==> %s\n", filepath.Base(path))
		lines := strings.Split(strings.TrimSpace(string(text)), "\n")
		for _, line := range lines[max(0, len(lines)-maxLines):] {
			fmt.Fprintf(&out, "%.300s\n", line)
		}
	}
	return out.String()
}
