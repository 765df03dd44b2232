package consulexport

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/google/uuid"

	"lictor/internal/foundation/consulversion"
	"lictor/internal/mesh/configentry"
	"lictor/internal/snapshot/consulsnap"
)

const wildcard = "*"

// withIntentionsFor adds an empty service-intentions entry for each of the services that has none.
func (d *downgrade) withIntentionsFor(entries []decodedEntry, services map[string]string) []decodedEntry {
	missing := maps.Clone(services)
	for _, e := range entries {
		if e.Kind == configentry.ServiceIntentions {
			delete(missing, strings.ToLower(e.Name))
		}
	}
	for _, name := range slices.Sorted(maps.Values(missing)) {
		entry := &configentry.Entry{Kind: configentry.ServiceIntentions, Name: name, CreateIndex: d.index}
		entries = append(entries, decodedEntry{entry, &configentry.Intentions{}})
	}
	return entries
}

// convertIntentions turns each intention that the target cannot enforce into a deny. Leaving it out would pass the decision
// to a wildcard or to the default policy.
func (d *downgrade) convertIntentions(destination string, in *configentry.Intentions, lost lostProtection) {
	const kind = configentry.ServiceIntentions
	unverifiable := func(jwt *configentry.JWTRequirement) bool {
		return jwt != nil && slices.ContainsFunc(jwt.Providers, func(p *configentry.JWTProviderRef) bool {
			return !d.version.HasKind(configentry.JWTProvider) || lost.providers[strings.ToLower(p.Name)]
		})
	}
	in.Sources = slices.DeleteFunc(in.Sources, func(s *configentry.Source) bool {
		drop := s.Peer != "" && !d.version.HasField(kind, "Sources", "Peer") // It would apply to the local service of that name.
		if drop {
			d.omitted["Intentions for services of peers"]++
		}
		return drop
	})
	denyAll := unverifiable(in.JWT) || lost.services[strings.ToLower(destination)] != "" || lost.services[wildcard] != ""
	if denyAll {
		d.omitted["Access to services that a JWT or an Envoy extension protects (their intentions deny all sources)"]++
		in.JWT = nil
		if !slices.ContainsFunc(in.Sources, func(s *configentry.Source) bool { return s.Name == wildcard && s.Peer == "" }) {
			in.Sources = append(in.Sources, &configentry.Source{Name: wildcard, Type: "consul", Precedence: configentry.Precedence(wildcard, destination)})
		}
	}
	for _, s := range in.Sources {
		unenforceable := slices.ContainsFunc(s.Permissions, func(p *configentry.Permission) bool {
			return !d.version.Has(consulversion.L7Intentions) || unverifiable(p.JWT) || len(d.clearFields(kind, "Permissions", reflect.ValueOf(p))) > 0
		})
		evadable := slices.ContainsFunc(s.Permissions, func(p *configentry.Permission) bool { return reliesOn(p, lost.normalization) })
		if unenforceable {
			d.omitted["L7 permissions of intentions (the source is denied)"]++
		} else if evadable {
			d.omitted["L7 permissions that rely on RequestNormalization (the source is denied; to keep them, remove that mesh setting and export again)"]++
		}
		if unenforceable || evadable || denyAll {
			s.Action, s.Permissions = configentry.Deny, nil
		}
	}
}

// lostNormalization returns the mesh entry's request normalization if the target lacks it.
func (d *downgrade) lostNormalization() (lost configentry.Normalization, err error) {
	i := slices.IndexFunc(d.entries, func(e *configentry.Entry) bool { return e.Kind == configentry.Mesh })
	if i < 0 || d.version.HasField(configentry.Mesh, "Incoming", "RequestNormalization") {
		return lost, nil
	}
	content, err := d.entries[i].Content()
	if err != nil {
		return lost, err
	}
	if h := content.(*configentry.MeshSettings).HTTP; h != nil && h.Incoming != nil && h.Incoming.RequestNormalization != nil {
		lost = *h.Incoming.RequestNormalization
	}
	return lost, nil
}

// reliesOn reports whether a request could evade p without n. The default path normalization does not count,
// because an intention that is unchanged since the cutover must still work after a rollback.
func reliesOn(p *configentry.Permission, n configentry.Normalization) bool {
	paths := n.MergeSlashes || !slices.Contains([]string{"", "IMPLEMENTATION_SPECIFIC_DEFAULT", "KEEP_UNCHANGED"}, n.PathWithEscapedSlashesAction)
	headers := !slices.Contains([]string{"", "ALLOW"}, n.HeadersWithUnderscoresAction)
	return (paths && p.MatchesPaths() && p.HTTP.PathPrefix != "/") || (headers && p.HTTP != nil && len(p.HTTP.Header) > 0)
}

// writeLegacyIntentions writes the sources of a converted service-intentions entry as the rows of Consul 1.8 and older.
func writeLegacyIntentions(out *encoder, entry *configentry.Entry) {
	content, err := entry.Content()
	if err != nil {
		out.check(err)
		return
	}
	for _, s := range content.(*configentry.Intentions).Sources {
		// Replication gives old secondaries the same ID.
		id := cmp.Or(s.LegacyID, uuid.NewSHA1(uuid.Nil, []byte(s.Name+"\x00"+entry.Name)).String())
		out.row(consulsnap.Intention, out.fields(&configentry.Intention{
			ID: id, SourceNS: "default", SourceName: s.Name, DestinationNS: "default", DestinationName: entry.Name, SourceType: "consul",
			Action: s.Action, Precedence: configentry.Precedence(s.Name, entry.Name), Description: s.Description, Meta: s.LegacyMeta,
			CreatedAt: s.LegacyCreateTime, UpdatedAt: s.LegacyUpdateTime, Hash: hashOf(id, s.Name, entry.Name, s.Action, s.Description),
			CreateIndex: entry.CreateIndex, ModifyIndex: entry.ModifyIndex,
		}))
	}
}
