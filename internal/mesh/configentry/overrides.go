package configentry

import (
	"lictor/catalog"
	"lictor/internal/acl"
)

// authorizeOverrides requires mesh:write for an Envoy override that the stored entry does not have. Only service-defaults need
// this check: the other kinds that can hold overrides always require mesh:write.
func (s *Service) authorizeOverrides(az acl.Authorizer, name string, requested *ServiceSettings) error {
	var existing []catalog.Override
	if old := Find(s.Log.DB().ReadUnwatched(), ServiceDefaults, name); old != nil {
		content, err := old.Content()
		if err != nil {
			return err
		}
		existing = content.(*ServiceSettings).overrides()
	}
	return catalog.AuthorizeOverrides(az, requested.overrides(), existing)
}

func (s *ServiceSettings) overrides() (all []catalog.Override) {
	for _, extension := range s.EnvoyExtensions {
		all = append(all, catalog.Override{Setting: "EnvoyExtensions", Value: extension})
	}
	if s.UpstreamConfig == nil {
		return all
	}
	for _, u := range append([]*Upstream{s.UpstreamConfig.Defaults}, s.UpstreamConfig.Overrides...) {
		if u != nil && u.EnvoyListenerJSON != "" {
			all = append(all, catalog.Override{Setting: "EnvoyListenerJSON", Value: u.EnvoyListenerJSON})
		}
		if u != nil && u.EnvoyClusterJSON != "" {
			all = append(all, catalog.Override{Setting: "EnvoyClusterJSON", Value: u.EnvoyClusterJSON})
		}
	}
	return all
}
