package controller

import (
	"bytes"
	"strings"
	"testing"
	"time"
)

func TestServersRestartOnlyForChangedTokens(t *testing.T) {
	c, api := newTestController()
	c.Consumers = []consumer{{Name: "server", Secret: "server", Workload: "statefulsets/lictor"}}
	ensure(t, c, time.Now(), "")
	credentials := api.secret(t, "credentials")
	publish := func(bootstrapped, wantRestart bool) {
		t.Helper()
		delete(api.objects, "statefulsets/lictor")
		p := &pass{credentials: credentials, bootstrapped: bootstrapped, mountable: true}
		err := c.publishCredentials(t.Context(), p)
		restarted := bytes.Contains(api.objects["statefulsets/lictor"], []byte(restartAnnotation))
		if restarted != wantRestart || (err != nil) != wantRestart || p.mountable == wantRestart {
			t.Fatalf("restarted: %t, want %t; error %v", restarted, wantRestart, err)
		}
		// Servers that have no initial management token must refuse to bootstrap.
		file := string(api.secret(t, "server")[tokensFileKey])
		if strings.Contains(file, string(credentials[managementKey])) == bootstrapped || strings.Contains(file, "disable_initial_bootstrap") != bootstrapped {
			t.Fatalf("bootstrapped: %t, but the file is %s", bootstrapped, file)
		}
	}
	publish(false, false)
	publish(true, true)
	publish(true, false)
	credentials[gossipKey], credentials[managementKey] = []byte("rotated key"), []byte("rotated token")
	publish(true, false)
	credentials["dns-token"] = []byte("new")
	publish(true, true)
	publish(false, true)
}

func TestCertificateFollowsItsAddresses(t *testing.T) {
	c, api := newTestController()
	ensure(t, c, time.Now(), "")
	c.Certificates[0].IPAddresses = append(c.Certificates[0].IPAddresses, []byte{192, 0, 2, 1})
	ensure(t, c, time.Now(), "")
	data := api.secret(t, "tls")
	cert, _, err := parsePair(data["tls.crt"], data["tls.key"])
	if err == nil {
		err = cert.VerifyHostname("192.0.2.1")
	}
	if err != nil {
		t.Fatal(err)
	}
}
