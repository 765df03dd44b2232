package main

import (
	"encoding/base64"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
)

func (r *run) expandMap(m map[string]any) map[string]any {
	if m == nil {
		return nil
	}
	v, _ := r.expandAny(plainNumbers(m)).(map[string]any)
	return v
}

// plainNumbers copies a value read from a scenario file.
func plainNumbers(v any) any {
	raw, _ := json.Marshal(v)
	out, _ := decodeJSON(raw)
	return out
}

func (r *run) baseVars() {
	for name, a := range r.agents {
		p := ""
		if name != "node1" {
			p = name + "_"
		}
		for k, v := range a.Ports {
			r.vars[p+k+"_port"] = strconv.Itoa(v)
		}
		r.vars[p+"node_name"] = a.Name
		r.vars[p+"node_id"] = a.ID
		r.vars[p+"http_addr"] = a.httpAddr()
	}
	if len(r.closed) == 0 {
		r.closed = []int{freePort(), freePort()}
	}
	r.vars["closed_port"] = strconv.Itoa(r.closed[0])
	r.vars["spare_port"] = strconv.Itoa(r.closed[1])
	for k, v := range helperPorts {
		r.vars["helper_"+k] = strconv.Itoa(v)
	}
}

var varRE = regexp.MustCompile(`\$\{([A-Za-z0-9_.:+-]+)\}`)

func (r *run) expand(s string) string {
	return varRE.ReplaceAllStringFunc(s, func(m string) string {
		k := m[2 : len(m)-1]
		if strings.HasPrefix(k, "b64:") {
			return base64.StdEncoding.EncodeToString([]byte(r.vars[k[4:]]))
		}
		if v, ok := r.vars[k]; ok {
			return v
		}
		// name+1 and name-1 on saved numbers
		for _, op := range []string{"+", "-"} {
			if i := strings.LastIndex(k, op); i > 0 {
				if v, ok := r.vars[k[:i]]; ok {
					a, e1 := strconv.Atoi(v)
					b, e2 := strconv.Atoi(k[i+1:])
					if e1 == nil && e2 == nil {
						if op == "-" {
							b = -b
						}
						return strconv.Itoa(a + b)
					}
				}
			}
		}
		return m
	})
}

// expandAny expands variables in strings; "${int:x}" becomes a number.
func (r *run) expandAny(v any) any {
	switch t := v.(type) {
	case map[string]any:
		out := map[string]any{}
		for k, e := range t {
			out[r.expand(k)] = r.expandAny(e)
		}
		return out
	case []any:
		out := make([]any, len(t))
		for i, e := range t {
			out[i] = r.expandAny(e)
		}
		return out
	case string:
		if strings.HasPrefix(t, "${int:") && strings.HasSuffix(t, "}") {
			return json.Number(r.expand("${" + t[6:]))
		}
		return r.expand(t)
	}
	return v
}
