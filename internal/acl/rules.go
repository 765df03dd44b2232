package acl

// A Rule gives a level of access to what it names.
type Rule struct {
	Resource Resource
	Prefix   bool   // of everything whose name begins with Name
	Name     string // "" for resources without names
	Level    Level
}

// Level is how much access a rule gives. A higher one includes the lower ones, but Deny, which takes everything away.
type Level uint8

// The levels, by how rules for the same name are weighed: the highest wins.
const (
	unset Level = iota // says nothing
	LevelRead
	LevelList
	LevelWrite
	LevelDeny
)

var levelNames = map[string]Level{"read": LevelRead, "list": LevelList, "write": LevelWrite, "deny": LevelDeny}

// String is the level as rules are written.
func (l Level) String() string {
	for name, level := range levelNames {
		if level == l {
			return name
		}
	}
	return ""
}

// gives tells whether a level includes an access.
func (l Level) gives(access Access) bool {
	switch access {
	case Read:
		return l == LevelRead || l == LevelList || l == LevelWrite
	case List:
		return l == LevelList || l == LevelWrite
	}
	return l == LevelWrite
}

// named are the resources whose rules name what they are about, with what messages call the rule and its fields.
var named = map[Resource]struct{ rule, name, rest string }{
	Agent:   {"AgentRule", "Node", ""},
	Event:   {"EventRule", "Event", ""},
	Key:     {"KeyRule", "Prefix", ", EnterpriseRule:acl.EnterpriseRule{}"},
	Node:    {"NodeRule", "Name", ", EnterpriseRule:acl.EnterpriseRule{}"},
	Query:   {"PreparedQueryRule", "Prefix", ""},
	Service: {"ServiceRule", "Name", ", EnterpriseRule:acl.EnterpriseRule{}"},
	Session: {"SessionRule", "Node", ""},
}

// unnamed are the resources of which there is one.
var unnamed = map[Resource]bool{ACL: true, Keyring: true, Mesh: true, Operator: true, Peering: true}

// caseInsensitive are the resources whose names are looked up in any letter case. Agent and session rules name nodes.
var caseInsensitive = map[Resource]bool{Agent: true, Intention: true, Node: true, Query: true, Service: true, Session: true}
