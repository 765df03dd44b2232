package gossip

import (
	"strings"

	"lictor/internal/foundation/release"
)

// An agent advertises its release as the last word of the tag sf:
//
//	server:  cev=1  sf=FROZEN,v0.4.0
//	client:  dr=1   sf=v0.4.0
//
// Peers derive the agent's features from that number. The rest is frozen for releases 0.2.0 and 0.3.0, which read cev, dr and
// each name in sf. The number has no tag of its own because 0.3.0 already reports the last word of sf as a server's release.
//
// A -dev server has the word dev before the number. Older releases hide sf, but would list a new tag in lictor members.
const (
	tagRelease            = "sf"
	tagConfigEntryVersion = "cev"
	tagAdoptsMaintenance  = "dr"

	releasePrefix  = "v"
	devWord        = ",dev,"
	frozenFeatures = "kv-history,named-ports,peering,shared-ca,drain,checks,quota,session-checks,timeline,thresh,kv-undo,v0.3.0"
)

func (t Tags) encodeRelease(m map[string]string) {
	switch {
	case t.Release == "":
	case t.Server:
		m[tagConfigEntryVersion] = tagYes
		separator := ","
		if t.Dev {
			separator = devWord
		}
		m[tagRelease] = frozenFeatures + separator + releasePrefix + t.Release
	default:
		m[tagAdoptsMaintenance] = tagYes
		m[tagRelease] = releasePrefix + t.Release
	}
}

// parseRelease returns the release of an agent. Releases that send no number are recognized by the tags that they introduced.
func parseRelease(m map[string]string) string {
	words := m[tagRelease]
	lastWord := words[strings.LastIndexByte(words, ',')+1:]
	version, hasPrefix := strings.CutPrefix(lastWord, releasePrefix)
	switch {
	case hasPrefix && release.Valid(version):
		return version
	case m[tagAdoptsMaintenance] == tagYes:
		return "0.3.0"
	case m[tagLictor] == tagYes || getInt(m, tagConfigEntryVersion) > 0:
		return "0.2.0"
	}
	return ""
}
