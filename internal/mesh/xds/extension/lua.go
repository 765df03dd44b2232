package extension

import (
	"errors"
	"fmt"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"

	"lictor/catalog"
)

// lua runs a script just before the router of each HTTP listener of one direction.
type lua struct{ Script, Listener string }

func parseLua(x catalog.EnvoyExtension) (Extension, error) {
	var l lua
	switch err := decode(x.Arguments, &l); {
	case err != nil:
		return nil, err
	case l.Script == "":
		return nil, errors.New("missing Script value")
	case l.Listener != "inbound" && l.Listener != "outbound":
		return nil, fmt.Errorf("unexpected Listener %q", l.Listener)
	}
	return l, nil
}

func (l lua) Apply(p *Proxy) error {
	return p.editChains(l.Listener == "inbound", func(chain *listenerv3.FilterChain) (bool, error) {
		//lint:ignore SA1019 An Envoy that lacks the replacement would ignore the script.
		return insertHTTP(chain, insertOptions{}, "envoy.filters.http.lua", &luav3.Lua{InlineCode: l.Script})
	})
}
