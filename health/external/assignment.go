package external

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// hash returns 64 bits of the SHA-256 of text. Servers of all releases must agree on it.
func hash(text string) uint64 {
	sum := sha256.Sum256([]byte(text))
	return binary.BigEndian.Uint64(sum[:])
}

// preferred picks one of the servers for a check by rendezvous hashing. When a server comes or goes, only its own share moves.
func preferred(servers []string, key string) string {
	var best string
	var highest uint64
	for _, id := range servers {
		if score := hash(id + key); score >= highest {
			best, highest = id, score
		}
	}
	return best
}

// A placement says where one check runs.
type placement struct {
	// runners are the owner and the servers that it replaces. Those keep running the check to notice when its target is allowed,
	// for example after a DNS change.
	runners []string
	// owner is the server whose results count, or "" if there is no server.
	owner string
	// refused is set if every runner has refused the target. The preferred server then reports that.
	refused bool
}

// place returns the placement of a check: the first server in order of preference that has not refused its target.
func (a *Assignment) place(key string) placement {
	var p placement
	for left := a.Servers; len(left) > 0; {
		id := preferred(left, key)
		p.runners = append(p.runners, id)
		if !a.refuses(id, key) {
			p.owner = id
			return p
		}
		left = slices.DeleteFunc(slices.Clone(left), func(other string) bool { return other == id })
	}
	if len(p.runners) > 0 {
		p.owner, p.refused = p.runners[0], true
	}
	return p
}

// refuses reports whether a server's allow list has refused the target of a check.
func (a *Assignment) refuses(server, key string) bool {
	refused := a.Refused[server].Hashes
	if len(refused) == 0 {
		return false
	}
	_, found := slices.BinarySearch(refused, hash(key))
	return found
}
