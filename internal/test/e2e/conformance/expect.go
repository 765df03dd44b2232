package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

func (r *run) normer(s *Step) *normer {
	n := &normer{ports: map[string]string{}, vars: map[string]string{}, lits: r.sc.lits, dirs: map[string]string{r.dir: "<dir>"}}
	for name, a := range r.agents {
		p := ""
		if name != "node1" {
			p = name + "."
		}
		for k, v := range a.Ports {
			n.ports[strconv.Itoa(v)] = "<port:" + p + k + ">"
		}
	}
	for k, v := range helperPorts {
		n.ports[strconv.Itoa(v)] = "<port:helper_" + k + ">"
	}
	n.ports[strconv.Itoa(r.closed[0])] = "<port:closed>"
	n.ports[strconv.Itoa(r.closed[1])] = "<port:spare>"
	for k, v := range r.vars {
		if strings.HasSuffix(k, "_port") || strings.HasSuffix(k, "_addr") || k == "dir" || strings.HasPrefix(k, "helper_") {
			continue
		}
		if strings.HasSuffix(k, "node_id") && *addrFlag == "" {
			continue
		}
		n.vars[k] = v
	}
	if s.Norm != nil {
		for _, p := range s.Norm.Replace {
			re, err := regexp.Compile(p[0])
			if err == nil {
				n.rep = append(n.rep, re)
				n.repTo = append(n.repTo, p[1])
			}
		}
	}
	return n
}

func (r *run) normal(s *Step, res *result) *Expect {
	n := r.normer(s)
	e := &Expect{Status: res.status}
	if len(res.headers) > 0 {
		e.Headers = map[string]string{}
		for k, v := range res.headers {
			skip := false
			if s.Norm != nil {
				for _, x := range s.Norm.NoHeaders {
					skip = skip || strings.EqualFold(x, k)
				}
			}
			if skip {
				continue
			}
			switch k {
			case "X-Consul-Index":
				if v != "0" {
					v = "<index>"
				}
			case "Age", "X-Consul-Lastcontact":
				if v != "0" {
					v = "<number>"
				}
			case "X-Consul-Knownleader":
				// Streamed answers may say either.
				if res.headers["X-Consul-Query-Backend"] == "streaming" {
					v = "<any>"
				}
			case "X-Consul-Contenthash", "Etag":
				v = "<hash>"
			default:
				v = n.text(v)
			}
			e.Headers[k] = v
		}
	}
	if s.Norm != nil && s.Norm.NoBody {
		return e
	}
	raw := s.Norm != nil && s.Norm.Raw
	if res.isJSON && !raw {
		v := n.value("", res.json)
		v = applyNorm(v, s.Norm)
		if res.kind == "dns" && !s.DNS.Ordered {
			v = applyNorm(v, &Norm{Sort: []string{"$.answer", "$.ns", "$.extra"}})
		}
		e.Body = json.RawMessage(encodeJSON(v))
		return e
	}
	t := n.textBody(res.raw)
	e.Text = &t
	return e
}

func compare(want, got *Expect) (out []string) {
	if want.Status != got.Status {
		out = append(out, fmt.Sprintf("! status: want %d, got %d", want.Status, got.Status))
	}
	for _, k := range sortedSave(want.Headers) {
		g, ok := got.Headers[k]
		if !ok {
			out = append(out, fmt.Sprintf("- header %s: missing, want %s", k, want.Headers[k]))
		} else if g != want.Headers[k] && want.Headers[k] != "<any>" {
			out = append(out, fmt.Sprintf("! header %s: want %s, got %s", k, want.Headers[k], g))
		}
	}
	for _, k := range sortedSave(got.Headers) {
		if _, ok := want.Headers[k]; !ok {
			out = append(out, fmt.Sprintf("+ header %s: not in the reference, got %s", k, got.Headers[k]))
		}
	}
	show := func(e *Expect) string {
		if e.Text != nil {
			return strconv.Quote(clip(*e.Text, 600))
		}
		return clip(string(e.Body), 600)
	}
	switch {
	case want.Text != nil && got.Text != nil:
		if *want.Text != *got.Text {
			out = append(out, "! text: want "+show(want), "        got "+show(got))
		}
	case want.Text == nil && got.Text == nil:
		if len(want.Body) == 0 && len(got.Body) == 0 {
			return out
		}
		w, _ := decodeJSON(want.Body)
		g, _ := decodeJSON(got.Body)
		diff("$", w, g, &out)
	default:
		out = append(out, "! body: want "+show(want), "        got "+show(got))
	}
	return out
}
