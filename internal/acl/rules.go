package acl

// A Rule sets the access level for a name or prefix.
type Rule struct {
	Resource Resource
	Prefix   bool   // Name is a prefix
	Name     string // "" for resources without names
	Level    Level
}

// Level is the access that a rule grants. Each level includes the lower ones, except LevelDeny, which grants nothing.
type Level uint8

// Levels in order of precedence: among rules for the same name, the highest wins.
const (
	unset Level = iota // no rule
	LevelRead
	LevelList
	LevelWrite
	LevelDeny
)

var levelNames = map[string]Level{"read": LevelRead, "list": LevelList, "write": LevelWrite, "deny": LevelDeny}

// String returns the level's keyword.
func (l Level) String() string {
	for name, level := range levelNames {
		if level == l {
			return name
		}
	}
	return ""
}

// grants reports whether the level includes an access.
func (l Level) grants(access Access) bool {
	switch access {
	case Read:
		return l == LevelRead || l == LevelList || l == LevelWrite
	case List:
		return l == LevelList || l == LevelWrite
	}
	return l == LevelWrite
}

// named lists the resources whose rules take a name.
var named = map[Resource]bool{Agent: true, Event: true, Key: true, Node: true, Query: true, Service: true, Session: true}

// unnamed lists the resources whose rules take no name.
var unnamed = map[Resource]bool{ACL: true, Keyring: true, Mesh: true, Operator: true, Peering: true}

// caseInsensitive are the resources whose names are looked up in any letter case. Agent and session rules name nodes.
var caseInsensitive = map[Resource]bool{Agent: true, Intention: true, Node: true, Query: true, Service: true, Session: true}
