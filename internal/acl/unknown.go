package acl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"
)

// unknown handles a block or attribute that the rule language does not have at path. Ignoring a deny would open access, so
// that is an error.
func (p *parsedPolicy) unknown(path []string, value ast.Node) {
	before := len(p.rules)
	p.collectDenies(path, value)
	if len(p.rules) == before {
		p.warn("unknown block or attribute %s is ignored", describePath(path))
		return
	}
	p.malformed("unknown block or attribute %s contains a deny: check its spelling and nesting", describePath(path))
}

func (p *parsedPolicy) collectDenies(path []string, value ast.Node) {
	switch value := value.(type) {
	case *ast.ListType:
		for _, element := range value.List {
			p.collectDenies(path, element)
		}
	case *ast.ObjectType:
		for _, item := range value.List.Items {
			p.collectDenies(append(path, keyTexts(item.Keys)...), item.Val)
		}
	default:
		if text, _ := literal(value); strings.EqualFold(strings.TrimSpace(text), "deny") {
			p.rules = append(p.rules, impliedDenies(path)...)
		}
	}
}

// impliedDenies returns the rules that a misplaced or misspelled deny at path may stand for. The path ends in an attribute,
// usually after a block type and a name. An unknown type or attribute stands for all resources of the same form.
func impliedDenies(path []string) []Rule {
	attribute := strings.ToLower(path[len(path)-1])
	if unnamed[Resource(attribute)] {
		return []Rule{{Resource: Resource(attribute), Level: LevelDeny}}
	}
	kind, name := strings.ToLower(path[max(0, len(path)-3)]), ""
	if len(path) >= 3 {
		name = path[len(path)-2]
	}
	resource, prefix := blockKind(kind)
	resources := []Resource{resource}
	switch {
	case resource == Service && strings.HasPrefix(attribute, "intent"):
		resources = []Resource{Intention}
	case resource == Service:
		resources = []Resource{Service, Intention}
	case resource == "" && len(path) == 1:
		resources = []Resource{ACL, Keyring, Mesh, Operator, Peering}
	case resource == "":
		resources = []Resource{Agent, Event, Intention, Key, Node, Query, Service, Session}
	}
	unambiguous := resource != "" && len(path) >= 3
	var rules []Rule
	for _, r := range resources {
		rules = append(rules, Rule{r, prefix, name, LevelDeny})
		if !unambiguous && !unnamed[r] {
			rules = append(rules, Rule{r, !prefix, name, LevelDeny})
		}
	}
	return rules
}

// describePath formats the position of a block or attribute for a message.
func describePath(path []string) string {
	parts := slices.Clone(path[:min(len(path), 6)])
	for i, part := range parts {
		parts[i] = fmt.Sprintf("%.80q", part)
	}
	return strings.Join(parts, " ")
}
