package config

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
)

// Export returns the sources of the configuration as paths, which is all that "lictor validate" accepts in any release. It writes
// flags, fragments and the inline file to dir, and creates dir only for them. The caller removes it. -dev cannot be exported.
func (l *Loaded) Export(dir string) (Sources, error) {
	o := l.options
	e := exporter{dir: dir, Sources: Sources{Format: o.Format}}
	if o.DataDir != "" {
		e.writeJSON("defaults", map[string]string{"data_dir": o.DataDir})
	}
	e.writeFlags(o.lists)
	for _, path := range o.Paths {
		files, problem := expandPath(path, o.Format)
		if o.Inline == nil || problem != nil {
			e.Paths = append(e.Paths, path)
			continue
		}
		for _, file := range o.Inline.addTo(path, files) {
			if file == o.Inline.Path {
				e.write(o.Inline.Name+".json", []byte(o.Inline.JSON))
			} else {
				e.Paths = append(e.Paths, file)
			}
		}
	}
	e.writeFlags(o.flags)
	for _, text := range o.Fragments {
		e.write("flag-hcl.hcl", []byte(text))
		if e.Format == "json" {
			e.Format = "hcl" // includes JSON
		}
	}
	return e.Sources, e.err
}

// An exporter collects the result of Export. It stops writing at the first error.
type exporter struct {
	Sources
	dir string
	err error
}

func (e *exporter) writeFlags(flags []field) {
	for _, f := range flags {
		e.writeJSON("flag-"+f.name, flagJSON(f.value))
	}
}

func (e *exporter) writeJSON(name string, v any) {
	text, _ := json.Marshal(v) // maps, lists and scalars cannot fail
	e.write(name+".json", text)
}

func (e *exporter) write(name string, text []byte) {
	path := filepath.Join(e.dir, fmt.Sprintf("%d-%s", len(e.Paths), name))
	e.Paths = append(e.Paths, path)
	if e.err == nil {
		e.err = os.MkdirAll(e.dir, 0o700)
	}
	if e.err == nil {
		e.err = os.WriteFile(path, text, 0o600)
	}
}

// flagJSON converts the value of one flag for encoding/json.
func flagJSON(v *value) any {
	switch v.kind {
	case boolKind:
		return v.flag
	case numberKind:
		n, _ := strconv.Atoi(v.text) // checked by Flag.parse
		return n
	case listKind:
		return []any{flagJSON(v.list[0])}
	case objectKind:
		object := map[string]any{}
		for _, f := range v.fields {
			object[f.name] = flagJSON(f.value)
		}
		return object
	}
	return v.text
}
