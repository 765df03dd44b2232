package configentry

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
)

const (
	webInherits    = `{"Kind":"service-defaults","Name":"web"}`
	webPermissions = `{"Kind":"service-intentions","Name":"web","Sources":[{"Name":"a","Permissions":[{"Action":"deny","HTTP":{"PathPrefix":"/admin"}}]}]}`
	webRouter      = `{"Kind":"service-router","Name":"web","Routes":[{"Destination":{"Service":"api"}}]}`
	webTCPListener = `{"Kind":"ingress-gateway","Name":"in","Listeners":[{"Port":80,"Protocol":"tcp","Services":[{"Name":"web"}]}]}`
)

func TestConsulRulesApplyOnlyWithAConsulSecondary(t *testing.T) {
	const notL7, listener = `has protocol "tcp", which is incompatible with L7`, `has protocol "http", which does not match defined listener protocol "tcp"`
	for _, c := range []struct {
		stored      []string
		write, want string
	}{
		{[]string{allHTTP}, webPermissions, ""},
		{[]string{allHTTP}, webInherits, ""},
		{[]string{allHTTP, webInherits}, webPermissions, notL7},
		{[]string{allHTTP, webPermissions}, webInherits, notL7},
		{[]string{allHTTP, webInherits}, webRouter, "inconsistent protocols"},
		{[]string{allHTTP, webInherits}, webTCPListener, listener},
	} {
		for _, federated := range []bool{false, true} {
			s := newService(t)
			s.HasConsulSecondary = func() bool { return federated }
			s.mustWrite(t, c.stored...)
			got := s.write(t, c.write)
			if !federated || c.want == "" {
				if got != "" {
					t.Errorf("federated %t: %s was refused: %s", federated, c.write, got)
				}
			} else if !strings.Contains(got, c.want) || !strings.Contains(got, "Consul datacenter") {
				t.Errorf("%s after %s: got %q, want %q", c.write, c.stored, got, c.want)
			}
		}
	}
}

func TestTCPListenerNeedsTCPService(t *testing.T) {
	for _, writes := range [][2]string{{allHTTP, webTCPListener}, {webHTTP, webTCPListener}, {webTCPListener, allHTTP}, {webTCPListener, webHTTP}} {
		s := newService(t)
		s.mustWrite(t, writes[0])
		if got := s.write(t, writes[1]); !strings.Contains(got, `does not match defined listener protocol "tcp"`) {
			t.Errorf("%s after %s: got %q", writes[1], writes[0], got)
		}

		s.bootstrap(t, writes[1]) // stored entries load, and block neither a rewrite nor their repair
		s.mustWrite(t, writes[0], writes[1], `{"Kind":"service-defaults","Name":"web","Protocol":"tcp"}`)
	}
}

func TestConsulRulesCoverDeletionsAndSingleIntentions(t *testing.T) {
	s := newService(t)
	s.HasConsulSecondary = func() bool { return true }
	s.mustWrite(t, allHTTP, `{"Kind":"service-defaults","Name":"web","Protocol":"tcp"}`, webTCPListener, `{"Kind":"service-defaults","Name":"api"}`)
	_, err := s.Delete(t.Context(), acl.AllowAll(), &Delete{Kind: ServiceDefaults, Name: "web"})
	if !strings.Contains(fmt.Sprint(err), "does not match defined listener protocol") {
		t.Errorf("a deletion that changes the protocol behind a tcp listener: %v", err)
	}
	change := &ChangeIntention{Verb: UpsertIntention, Destination: "api", Source: `{"Name":"a","Permissions":[{"Action":"deny","HTTP":{"PathPrefix":"/"}}]}`}
	_, err = s.ChangeIntention(t.Context(), acl.AllowAll(), change)
	if !strings.Contains(fmt.Sprint(err), "Consul datacenter") {
		t.Errorf("an L7 intention for a service that inherits its protocol: %v", err)
	}
}

func TestEntriesThatConsulRejectsAreLoggedAndCanBeRepaired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, log := newService(t), new(bytes.Buffer)
		s.mustWrite(t, allHTTP, webInherits, `{"Kind":"service-defaults","Name":"api"}`, webPermissions, webRouter, webTCPListener)
		s.Logger = slog.New(slog.NewTextHandler(log, nil))
		expectWarnings := func(want int) {
			t.Helper()
			log.Reset()
			ctx, cancel := context.WithTimeout(t.Context(), 3*consulLintInterval+time.Second)
			defer cancel()
			s.LintForConsul(ctx)
			if got := strings.Count(log.String(), "reject this config entry"); got != want {
				t.Errorf("got %d warnings, want %d:\n%s", got, want, log)
			}
		}
		expectWarnings(0)
		s.HasConsulSecondary = func() bool { return true }
		expectWarnings(3)
		if s.write(t, webPermissions) == "" {
			t.Error("accepted a new version of intentions that Consul rejects")
		}
		s.mustWrite(t, webHTTP, strings.Replace(webHTTP, "web", "api", 1), strings.Replace(webTCPListener, "tcp", "http", 1))
		expectWarnings(0)
	})
}
