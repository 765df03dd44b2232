package acl

import (
	"fmt"
	"slices"
	"strings"
)

// A Permission is one type of access to a named resource.
type Permission struct {
	Resource Resource
	Name     string
	Access   Access
}

// A Decision explains why a permission is granted or denied.
type Decision struct {
	Allowed  bool
	Deciding string       // the deciding rule, or an agent setting if Policy is empty; "" if Default applies
	Policy   string       // name of the policy with the deciding rule
	Others   []PolicyRule // matching rules of lower precedence
	Default  string       // "allow" or "deny"
	Needed   string       // rules that would grant the permission; "" if it is granted or a deny would override them
}

// A PolicyRule is the text of a rule and the name of its policy.
type PolicyRule struct{ Policy, Rule string }

// Explain finds the rule that decides a permission.
func Explain(policies []PolicySource, defaults Defaults, q *Permission) *Decision {
	policySet := NewPolicySet(policies, defaults)
	e := &Decision{Allowed: policySet.Allow(q.Resource, q.Name, q.Access), Default: "deny"}
	if defaults.AllowAll && q.Resource != ACL { // see compiled.allow
		e.Default = "allow"
	}
	if q.Access == List && !defaults.KeyList {
		e.Deciding = "acl.enable_key_list_policy = false"
		return e
	}
	if e.Allowed && !policySet.allowName(q.Resource, q.Name, q.Access) && q.Resource == Intention {
		e.Deciding = `read access to the intentions of any service includes those of "*"`
		return e
	}
	deniedInOtherCase := !e.Allowed && policySet.rules.allow(q.Resource, q.Name, q.Access, policySet.AllowAll)
	e.search(policies, q, deniedInOtherCase)
	if e.Allowed {
		return e
	}
	needed := rulesFor(q)
	if NewPolicySet(append(slices.Clip(policies), PolicySource{Rules: needed}), defaults).Allow(q.Resource, q.Name, q.Access) {
		e.Needed = needed
	}
	return e
}

// search collects the matching rules and picks the deciding one. With fold it ignores letter case.
func (e *Decision) search(policies []PolicySource, q *Permission, fold bool) {
	if fold {
		q = &Permission{q.Resource, strings.ToLower(q.Name), q.Access}
	}
	var best *Rule
	for _, p := range policies {
		parsed := parsePolicy(p.Rules)
		if parsed.denyAll {
			e.Policy, e.Deciding = p.Name, parsed.err.Error()
			return
		}
		for _, written := range parsed.effective() {
			r := written
			if fold {
				r = r.fold()
			}
			if !r.matches(q) {
				continue
			}
			o := PolicyRule{p.Name, written.String()}
			if best == nil || r.overrides(best, q) {
				if best != nil {
					e.Others = append(e.Others, PolicyRule{e.Policy, e.Deciding})
				}
				rule := r
				best, e.Policy, e.Deciding = &rule, o.Policy, o.Rule
			} else {
				e.Others = append(e.Others, o)
			}
		}
	}
}

// matches reports whether the rule applies to q.
func (r *Rule) matches(q *Permission) bool {
	of := r.Resource == q.Resource || r.Resource == Operator && (q.Resource == Mesh || q.Resource == Peering)
	switch {
	case !of:
		return false
	case unnamed[r.Resource]:
		return true
	case q.Access == WritePrefix && strings.HasPrefix(r.Name, q.Name):
		return true
	case r.Prefix:
		return strings.HasPrefix(q.Name, r.Name)
	}
	return r.Name == q.Name
}

// overrides reports whether r takes precedence over another matching rule.
func (r *Rule) overrides(o *Rule, q *Permission) bool {
	if q.Access == WritePrefix { // any rule that denies writing decides
		return !r.Level.grants(Write) && o.Level.grants(Write)
	}
	rMatches, oMatches := r.Resource == q.Resource, o.Resource == q.Resource
	switch {
	case rMatches != oMatches:
		return rMatches
	case r.Prefix != o.Prefix:
		return !r.Prefix
	case len(r.Name) != len(o.Name):
		return len(r.Name) > len(o.Name)
	}
	return r.Level > o.Level
}

// String formats the rule in HCL.
func (r Rule) String() string {
	if unnamed[r.Resource] {
		return fmt.Sprintf("%s = %q", r.Resource, r.Level)
	}
	kind, field := string(r.Resource), "policy"
	if r.Resource == Intention {
		kind, field = string(Service), "intentions"
	}
	if r.Prefix {
		kind += "_prefix"
	}
	return fmt.Sprintf("%s %q { %s = %q }", kind, r.Name, field, r.Level)
}

// rulesFor returns rules that grant q.
func rulesFor(q *Permission) string {
	level := Level(LevelRead)
	switch q.Access {
	case Write, WritePrefix:
		level = LevelWrite
	case List:
		level = LevelList
	}
	if q.Resource == Intention {
		return fmt.Sprintf("service %q {\n  policy = \"read\"\n  intentions = %q\n}", q.Name, level)
	}
	return Rule{q.Resource, q.Access == WritePrefix, q.Name, level}.String()
}
