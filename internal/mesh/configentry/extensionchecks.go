package configentry

import (
	"errors"

	"lictor/catalog"
)

// ErrUnsupportedExtension is the error for an Envoy extension of Consul that Lictor cannot apply with any arguments.
var ErrUnsupportedExtension = errors.New("the extension is not supported")

// extensionsOf returns the Envoy extensions of an entry.
func extensionsOf(c Content) []catalog.EnvoyExtension {
	var own []Extension
	switch c := c.(type) {
	case *ProxySettings:
		own = c.EnvoyExtensions
	case *ServiceSettings:
		own = c.EnvoyExtensions
	}
	var all []catalog.EnvoyExtension
	for _, x := range own {
		all = append(all, catalog.EnvoyExtension(x))
	}
	return all
}

// AdmitExtensions refuses a new request that has an extension with invalid arguments, which could close its proxies. check returns
// why proxies cannot apply an extension, and may be nil.
func AdmitExtensions(all []catalog.EnvoyExtension, check func(catalog.EnvoyExtension) error) error {
	if check == nil {
		return nil
	}
	for i, x := range all {
		if err := check(x); err != nil && !errors.Is(err, ErrUnsupportedExtension) {
			return invalidf("invalid EnvoyExtensions[%d][%.64s]: %.512v", i, x.Name, err)
		}
	}
	return nil
}

// extensionWarnings lists the Envoy extensions of an entry that proxies cannot apply.
func (s *Service) extensionWarnings(c Content) (w errorList) {
	if s.CheckExtension == nil {
		return nil
	}
	for i, x := range extensionsOf(c) {
		if err := s.CheckExtension(x); err != nil {
			w.addf("proxies cannot apply EnvoyExtensions[%d][%.64s], and may deny traffic: %.512v", i, x.Name, err)
		}
	}
	return w
}
