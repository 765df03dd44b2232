package resources

// Types that envoy_*_json overrides may name, in addition to those that this package generates. TypedStruct can carry any
// other extension as JSON, which Envoy converts itself.
import (
	_ "github.com/cncf/xds/go/xds/type/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/config/trace/v3"
)
