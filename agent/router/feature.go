package router

import (
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// FeatureOf returns the Feature that a method or query declares, or "".
func FeatureOf(methods *rpc.Registry[acl.Authorizer], queries *view.Views, name string) string {
	if traits, _ := queries.Traits(name); traits != nil {
		return traits.Feature
	}
	traits, _ := methods.Traits(name)
	return traits.Feature
}
