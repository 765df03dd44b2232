package resources

//lint:file-ignore SA1019 Only the deprecated field sets the limit without a change of the bootstrap.

import (
	"errors"
	"regexp"

	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// maxProgramSize is the limit on a compiled regular expression in the generated bootstrap. Envoy's default of 100 is too small for
// intentions.
const maxProgramSize = 1 << 20

// raisedRegexLimit matches a bootstrap that sets a limit of at least a million.
var raisedRegexLimit = regexp.MustCompile(`"re2\.max_program_size\.error_level"\s*:\s*\d{7}`)

// lacksRegexLimit reports whether the proxy has a bootstrap template that does not raise the limit.
func (g *generator) lacksRegexLimit() bool {
	template := g.config.EnvoyBootstrapJSONTpl
	return template != "" && !raisedRegexLimit.MatchString(template)
}

// addRegexLimits gives each regular expression a limit of its own, except those in guards.
func addRegexLimits(set Set) error {
	return errors.Join(rewriteAll(set.Clusters, addRegexLimit), rewriteAll(set.Listeners, addRegexLimit),
		rewriteAll(set.Routes, addRegexLimit), rewriteAll(set.Secrets, addRegexLimit))
}

func addRegexLimit(m proto.Message) {
	if m, ok := m.(*matcherv3.RegexMatcher); ok && m.GetGoogleRe2().GetMaxProgramSize() == nil {
		m.EngineType = &matcherv3.RegexMatcher_GoogleRe2{GoogleRe2: &matcherv3.RegexMatcher_GoogleRE2{MaxProgramSize: wrapperspb.UInt32(maxProgramSize)}}
	}
}
