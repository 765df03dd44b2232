package configentry

import "lictor/internal/state"

// A Lookup gives read-only access to decoded entries and decodes each one once. Callers must not modify the results, which
// are nil for missing entries. It is not safe for concurrent use.
type Lookup struct{ entries entryView }

// NewLookup returns a Lookup that reads from tx. It watches each entry that it looks up, present or absent, and whole kinds only
// after catalog.MaxWatchedNames lookups.
func NewLookup(tx *state.Tx) *Lookup { return &Lookup{entryView{tx: tx}} }

// LookupOf returns a Lookup that has only one entry.
func LookupOf(e *Entry) *Lookup { return &Lookup{entryView{put: e}} }

// Has reports whether an entry exists, without decoding it.
func (l *Lookup) Has(kind, name string) bool { return l.entries.find(kind, name) != nil }

// Protocol returns the protocol of a service from service-defaults, then proxy-defaults, and otherwise "tcp".
func (l *Lookup) Protocol(service string) string { return l.entries.protocol(service) }

// BytesRead returns the total size of the entries decoded so far.
func (l *Lookup) BytesRead() int { return l.entries.bytesRead }

// ProxyDefaults returns the global proxy-defaults entry.
func (l *Lookup) ProxyDefaults() *ProxySettings {
	return content[ProxySettings](&l.entries, ProxyDefaults, globalName)
}

// ServiceDefaults returns the service-defaults entry of a service.
func (l *Lookup) ServiceDefaults(name string) *ServiceSettings {
	return content[ServiceSettings](&l.entries, ServiceDefaults, name)
}

// ServiceRouter returns the service-router entry of a service.
func (l *Lookup) ServiceRouter(name string) *Router {
	return content[Router](&l.entries, ServiceRouter, name)
}

// ServiceSplitter returns the service-splitter entry of a service.
func (l *Lookup) ServiceSplitter(name string) *Splitter {
	return content[Splitter](&l.entries, ServiceSplitter, name)
}

// ServiceResolver returns the service-resolver entry of a service.
func (l *Lookup) ServiceResolver(name string) *Resolver {
	return content[Resolver](&l.entries, ServiceResolver, name)
}

// WatchKinds makes tx watch all entries of the given kinds and returns the index of their last change.
func WatchKinds(tx *state.Tx, kinds ...string) uint64 {
	names := make([]string, len(kinds))
	for i, kind := range kinds {
		names[i] = kindIndex + kind
	}
	return tx.Changed(names...)
}

// KindsIndex returns the index at which any entry of the given kinds last changed. It watches nothing.
func KindsIndex(tx *state.Tx, kinds ...string) uint64 { return WatchKinds(tx.Unwatched(), kinds...) }

// EnvoyExtensions returns the extensions of a service in order of application: those of proxy-defaults come first.
func (l *Lookup) EnvoyExtensions(service string) (all []Extension) {
	if global := l.ProxyDefaults(); global != nil {
		all = append(all, global.EnvoyExtensions...)
	}
	if defaults := l.ServiceDefaults(service); defaults != nil {
		all = append(all, defaults.EnvoyExtensions...)
	}
	return all
}
