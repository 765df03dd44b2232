package preparedquery

import (
	"fmt"
	"maps"
	"slices"

	"lictor/internal/foundation/inputlimit"
)

// compile checks that a template can be rendered.
func (q *Query) compile() error {
	_, err := q.render(q.Name, "")
	return err
}

// UsesConditions reports whether the query is a valid template with conditions, operators or literals.
func (q *Query) UsesConditions() bool {
	s := &scope{full: q.Name, prefix: q.Name, remaining: maxRendered}
	_, err := q.renderIn(s)
	return err == nil && s.usedConditions
}

// render returns a copy of a template with its variables replaced, for a requested name and agent segment.
func (q *Query) render(name, segment string) (*Query, error) {
	s := &scope{full: name, prefix: q.Name, segment: segment, remaining: maxRendered}
	if len(name) >= len(q.Name) {
		s.suffix = name[len(q.Name):]
	}
	return q.renderIn(s)
}

// renderIn is render for a scope that lacks only the groups of the regular expression.
func (q *Query) renderIn(s *scope) (*Query, error) {
	if q.Template.Type != PrefixMatch {
		return nil, fmt.Errorf("Bad Template.Type '%s'", q.Template.Type)
	}
	if q.Template.Regexp != "" {
		re, err := inputlimit.CompileRegexp(q.Template.Regexp)
		if err != nil {
			return nil, fmt.Errorf("Bad Regexp: %w", err)
		}
		s.matches = re.FindStringSubmatch(s.full)
	}
	r := *q
	if err := r.Service.expand(s); err != nil {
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

// maxRendered limits the total bytes that a template's expressions produce in one execution.
const maxRendered = 256 << 10
