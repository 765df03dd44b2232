package raftstore

import (
	"fmt"

	"lictor/internal/foundation/release"
	"lictor/internal/state"
)

//msgp:shim knownRelease as:string using:encodeRelease/decodeRelease mode:convert
//msgp:ignore knownRelease
//go:generate go tool msgp -o requirerelease_gen.go -tests=false -io=false

// RequireRelease requires a feature, which may be a release's finalization. It is both the command and the stored row.
//
// It stops a server of the previous release, which would otherwise diverge at the first field that it does not know: a server
// fails to decode a Release after its own, in the log and in a snapshot alike.
type RequireRelease struct {
	Feature string
	Release knownRelease
}

// RequiredReleases holds the release of each feature that RequireRelease has required.
var RequiredReleases = state.NewTable("required-releases", func(r *RequireRelease) string { return r.Feature })

// Apply stores the row and requires the feature.
func (r *RequireRelease) Apply(tx *state.Tx) (any, error) {
	RequiredReleases.Insert(tx, r)
	return plainRequirement(r.Feature).Apply(tx)
}

// requirement returns the command that requires a feature.
func (rs Releases) requirement(feature string) state.Command {
	return &RequireRelease{Feature: feature, Release: knownRelease(rs.introducedIn(feature))}
}

func plainRequirement(feature string) state.Command {
	if version, ok := finalizedVersion(feature); ok {
		return &FinalizeUpgrade{version}
	}
	return &RequireFeature{feature}
}

// A knownRelease is a release number that can be decoded only by that release and later ones.
type knownRelease string

func encodeRelease(r knownRelease) (string, error) { return string(r), nil }

func decodeRelease(version string) (knownRelease, error) {
	if !release.AtLeast(release.Current, version) {
		return "", fmt.Errorf("the data needs Lictor %s or later, and this is %s", version, release.Current)
	}
	return knownRelease(version), nil
}
