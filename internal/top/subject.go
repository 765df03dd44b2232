package top

import (
	"strings"

	"lictor/internal/rpc"
)

// A Subject is the key prefix and the service that a request is about. Either may be empty.
type Subject struct{ KeyPrefix, Service string }

// prefixLevels limits the folders in a key prefix.
const prefixLevels = 3

// KeySubject returns the subject of a request about a key: the first prefixLevels folders of a key, or fewer if they exceed maxName.
// A key outside any folder stands for itself.
func KeySubject(key string) Subject {
	if key == "" {
		return Subject{KeyPrefix: AllKeys}
	}
	head, end := key[:min(len(key), maxName)], 0
	for range prefixLevels {
		end += strings.IndexByte(head[end:], '/') + 1
	}
	if end == 0 {
		return Subject{KeyPrefix: key}
	}
	return Subject{KeyPrefix: key[:end]}
}

// ServiceSubject returns the subject of a request about a service. Service names are case-insensitive.
func ServiceSubject(name string) Subject {
	if len(name) > maxName {
		return Subject{Service: LongName}
	}
	return Subject{Service: strings.ToLower(name)}
}

// SubjectOf returns the subject that the arguments of a method or query declare.
func SubjectOf(args any) Subject {
	declared := rpc.SubjectOf(args)
	s := ServiceSubject(declared.Service)
	if declared.HasKey {
		s.KeyPrefix = KeySubject(declared.Key).KeyPrefix
	}
	return s
}
