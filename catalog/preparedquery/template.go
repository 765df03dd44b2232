package preparedquery

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"lictor/internal/inputlimit"
)

// compile checks that a template can be rendered.
func (q *Query) compile() error {
	_, err := q.render(q.Name, "")
	return err
}

// render returns a copy of a template with its variables replaced, for a requested name and agent segment.
func (q *Query) render(name, segment string) (*Query, error) {
	if q.Template.Type != PrefixMatch {
		return nil, fmt.Errorf("Bad Template.Type '%s'", q.Template.Type)
	}
	s := scope{full: name, prefix: q.Name, segment: segment, remaining: maxRendered}
	if len(name) >= len(q.Name) {
		s.suffix = name[len(q.Name):]
	}
	if q.Template.Regexp != "" {
		re, err := inputlimit.CompileRegexp(q.Template.Regexp)
		if err != nil {
			return nil, fmt.Errorf("Bad Regexp: %w", err)
		}
		s.matches = re.FindStringSubmatch(name)
	}
	r := *q
	if err := r.Service.expand(&s); err != nil {
		return nil, err
	}
	if q.Template.RemoveEmptyTags {
		r.Service.Tags = slices.DeleteFunc(r.Service.Tags, func(t string) bool { return t == "" })
	}
	return &r, nil
}

// expand interpolates every string field. It copies slices and maps first, because the stored query shares them.
func (s *Service) expand(vars *scope) error {
	e := expander{scope: vars}
	e.text("Service.Service", &s.Service)
	e.text("Service.SamenessGroup", &s.SamenessGroup)
	e.text("Service.Peer", &s.Peer)
	e.text("Service.Near", &s.Near)
	e.list("Service.IgnoreCheckIDs", &s.IgnoreCheckIDs)
	e.list("Service.Tags", &s.Tags)
	e.list("Service.Failover.Datacenters", &s.Failover.Datacenters)
	s.Failover.Targets = slices.Clone(s.Failover.Targets)
	for i := range s.Failover.Targets {
		t := &s.Failover.Targets[i]
		e.text(fmt.Sprintf("Service.Failover.Targets[%d].Peer", i), &t.Peer)
		e.text(fmt.Sprintf("Service.Failover.Targets[%d].Datacenter", i), &t.Datacenter)
	}
	e.stringMap("Service.NodeMeta", &s.NodeMeta)
	e.stringMap("Service.ServiceMeta", &s.ServiceMeta)
	return e.err
}

// An expander interpolates a series of fields and retains the first error.
type expander struct {
	*scope
	err error
}

func (e *expander) text(path string, s *string) {
	if e.err != nil {
		return
	}
	out, err := e.interpolate(*s)
	if err != nil {
		e.err = fmt.Errorf("Bad format '%s' in %s: %w", *s, path, err)
		return
	}
	*s = out
}

func (e *expander) list(path string, l *[]string) {
	*l = slices.Clone(*l)
	for i := range *l {
		e.text(fmt.Sprintf("%s[%d]", path, i), &(*l)[i])
	}
}

func (e *expander) stringMap(path string, m *map[string]string) {
	*m = maps.Clone(*m)
	for _, k := range slices.Sorted(maps.Keys(*m)) {
		v := (*m)[k]
		e.text(fmt.Sprintf("%s[%s]", path, k), &v)
		(*m)[k] = v
	}
}

// A scope holds the variables of a template.
type scope struct {
	full, prefix, suffix string
	segment              string
	matches              []string
	remaining            int // bytes that expressions may still produce
}

// maxRendered limits the total bytes that a template's expressions produce in one execution.
const maxRendered = 256 << 10

// interpolate replaces each ${expression} in text. $${ is the escape for a literal ${.
func (s *scope) interpolate(text string) (string, error) {
	if !strings.Contains(text, "${") {
		return text, nil
	}
	var b strings.Builder
	p := parser{scope: s, text: text}
	for p.pos < len(text) {
		rest := text[p.pos:]
		switch {
		case strings.HasPrefix(rest, "$${"):
			b.WriteString("${")
			p.pos += 3
		case strings.HasPrefix(rest, "${"):
			p.pos += 2
			value, err := p.braced()
			if err != nil {
				return "", err
			}
			if s.remaining -= len(value); s.remaining < 0 {
				return "", fmt.Errorf("template expands to more than %d bytes", maxRendered)
			}
			b.WriteString(value)
		default:
			b.WriteByte(rest[0])
			p.pos++
		}
	}
	return b.String(), nil
}

// A parser reads expressions: name.full, name.prefix, name.suffix, agent.segment, match(N).
type parser struct {
	*scope
	text string
	pos  int
}

func (p *parser) braced() (string, error) {
	value, err := p.expression()
	if err != nil {
		return "", err
	}
	return value, p.expect('}')
}

func (p *parser) expression() (string, error) {
	p.skipSpaces()
	begin := p.pos
	word := p.word()
	switch word {
	case "name.full":
		return p.full, nil
	case "name.prefix":
		return p.prefix, nil
	case "name.suffix":
		return p.suffix, nil
	case "agent.segment":
		return p.segment, nil
	case "":
		return "", p.fail("expected expression but found %s", p.found())
	}
	p.skipSpaces()
	if p.pos >= len(p.text) || p.text[p.pos] != '(' {
		p.pos = begin
		return "", p.fail("unknown variable accessed: %s; use name.full, name.prefix, name.suffix, agent.segment or match(N)", word)
	}
	p.pos++
	n, err := p.number()
	if err != nil {
		return "", err
	}
	if err := p.expect(')'); err != nil {
		return "", err
	}
	if word != "match" {
		p.pos = begin
		return "", p.fail("unknown function called: %s; only match(N) is supported", word)
	}
	if n < len(p.matches) {
		return p.matches[n], nil
	}
	return "", nil
}

// number parses the argument of match. To avoid overflow, it saturates at a value above any possible group count.
func (p *parser) number() (int, error) {
	p.skipSpaces()
	begin, n := p.pos, 0
	for ; p.pos < len(p.text) && '0' <= p.text[p.pos] && p.text[p.pos] <= '9'; p.pos++ {
		n = min(n*10+int(p.text[p.pos]-'0'), 1<<20)
	}
	if begin == p.pos {
		return 0, p.fail("expected expression but found %s", p.found())
	}
	return n, nil
}

func (p *parser) word() string {
	begin := p.pos
	for ; p.pos < len(p.text); p.pos++ {
		c := p.text[p.pos]
		if c != '.' && c != '_' && (c < '0' || c > '9' || p.pos == begin) && (c|0x20 < 'a' || c|0x20 > 'z') {
			break
		}
	}
	return p.text[begin:p.pos]
}

func (p *parser) skipSpaces() {
	for p.pos < len(p.text) && p.text[p.pos] == ' ' {
		p.pos++
	}
}

func (p *parser) expect(c byte) error {
	p.skipSpaces()
	if p.pos >= len(p.text) || p.text[p.pos] != c {
		return p.fail("expected %q but found %s", string(c), p.found())
	}
	p.pos++
	return nil
}

func (p *parser) found() string {
	if p.pos >= len(p.text) {
		return "end of string"
	}
	return fmt.Sprintf("%q", p.text[p.pos:p.pos+1])
}

func (p *parser) fail(format string, args ...any) error {
	return fmt.Errorf("parse error at 1:%d: "+format, append([]any{p.pos + 1}, args...)...)
}
