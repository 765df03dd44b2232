package configentry

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/ratelimit"
)

func TestInvalidExtensionIsStoredAndLogged(t *testing.T) {
	s, log := newService(t), new(bytes.Buffer)
	s.Logger, s.Warnings = slog.New(slog.NewTextHandler(log, nil)), ratelimit.NewThrottle(time.Minute)
	s.CheckExtension = func(x catalog.EnvoyExtension) error {
		if x.Required {
			return errors.New("no Target")
		}
		return nil
	}
	const authz = `{"Name":"builtin/ext-authz","Arguments":{"Config":{}}`
	for _, entry := range []string{`"Kind":"service-defaults","Name":"web"`, `"Kind":"proxy-defaults","Name":"global"`} {
		log.Reset()
		s.mustWrite(t, `{`+entry+`,"EnvoyExtensions":[`+authz+`},`+authz+`,"Required":true}]}`)
		if got := log.String(); !strings.Contains(got, `EnvoyExtensions[1][builtin/ext-authz], and may deny traffic: no Target" more=false`) {
			t.Errorf("%s: logged %q", entry, got)
		}
	}
}
