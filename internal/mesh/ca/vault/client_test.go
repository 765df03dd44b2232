package vault

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/test/kit/fakevault"
)

func newClient(t *testing.T, changes object, options Options) *Client {
	t.Helper()
	c, err := New(t.Context(), parse(t, raw(changes)), options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func fakeClient(t *testing.T, v *fakevault.Vault, changes object) *Client {
	changes["Address"] = fakevault.Address
	return newClient(t, changes, Options{Dial: v.Dial})
}

func appRole() object {
	return loginWith("approle", object{"role_id": fakevault.RoleID, "secret_id": fakevault.SecretID})
}

// use makes an authenticated call, and checks that its error is want.
func use(t *testing.T, c *Client, want error) {
	t.Helper()
	if err := c.PrepareIntermediate(t.Context(), time.Hour, time.Hour); !errors.Is(err, want) {
		t.Errorf("got error %v, want %v", err, want)
	}
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestTokenIsRenewedUntilItsMaximumTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := fakevault.New(t)
		c := fakeClient(t, v, object{"Token": v.NewToken(time.Hour, 10*time.Hour)})
		limit := time.Now().Add(10 * time.Hour)
		use(t, c, nil)
		time.Sleep(10*time.Hour - time.Minute)
		use(t, c, nil)
		if expiry, ok := c.TokenExpiry(); !ok || limit.Sub(expiry).Abs() > time.Second {
			t.Errorf("the token expires at %v, want %v", expiry, limit)
		}
		time.Sleep(2 * time.Minute)
		use(t, c, ErrRefused)
		if renewals := v.Requests("renew-self"); renewals > 40 {
			t.Errorf("%d renewals", renewals)
		}
	})
}

func TestLoginPrecedesExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := fakevault.New(t)
		c := fakeClient(t, v, appRole())
		use(t, c, nil)
		for range 60 * 6 {
			time.Sleep(10 * time.Minute)
			if expiry, _ := c.TokenExpiry(); time.Until(expiry) < fakevault.LoginTTL/4 {
				t.Fatalf("the token has %v left", time.Until(expiry))
			}
		}
		if v.Logins() != 3 {
			t.Errorf("%d logins in 60 hours, want one a day", v.Logins())
		}
	})
}

func TestRevokedTokenIsReplacedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := fakevault.New(t)
		c := fakeClient(t, v, appRole())
		use(t, c, nil)
		time.Sleep(time.Minute)
		v.ExpireTokens()
		var callers sync.WaitGroup
		for range 20 {
			callers.Go(func() { use(t, c, nil) })
		}
		callers.Wait()

		v.Deny("/issuers", true) // a new token would not help
		for range 20 {
			use(t, c, ErrRefused)
			time.Sleep(time.Second)
		}
		if v.Logins() != 2 {
			t.Errorf("%d logins, want 2", v.Logins())
		}
	})
}

func TestRefusedLoginBacksOffAndRereadsFile(t *testing.T) {
	for kind, param := range map[string]string{"jwt": "path", "kubernetes": "token_path"} {
		synctest.Test(t, func(t *testing.T) {
			v, file := fakevault.New(t), filepath.Join(t.TempDir(), "jwt")
			c := fakeClient(t, v, loginWith(kind, object{"role": "lictor", param: file}))
			use(t, c, ErrUnavailable)
			writeFile(t, file, "wrong")
			for range 300 {
				time.Sleep(time.Second)
				use(t, c, ErrRefused)
			}
			if attempts := v.Requests("auth/" + kind + "/login"); attempts > 16 {
				t.Errorf("%d login attempts in five minutes", attempts)
			}
			writeFile(t, file, fakevault.JWT+"\n")
			time.Sleep(maxLoginInterval)
			use(t, c, nil)
		})
	}
}

func TestHungVault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := fakevault.New(t)
		c := fakeClient(t, v, appRole())
		v.Hang(true)
		start := time.Now()
		var callers sync.WaitGroup
		for range 5 {
			callers.Go(func() { use(t, c, ErrUnavailable) })
		}
		callers.Wait()
		if waited := time.Since(start); waited != requestTimeout {
			t.Errorf("the callers waited for %v", waited)
		}
		v.Hang(false)
		time.Sleep(minLoginInterval)
		use(t, c, nil)

		v.Hang(true)
		start = time.Now()
		time.AfterFunc(time.Second, c.Close)
		use(t, c, ErrUnavailable)
		if waited := time.Since(start); waited != time.Second {
			t.Errorf("a call ended %v after Close", waited-time.Second)
		}
	})
}

// A response that is not Vault's must not count as a missing issuer, and no response may put the token into an error.
func TestUnusableResponses(t *testing.T) {
	for _, test := range []struct {
		status int
		body   string
		want   error
	}{
		{http.StatusNotFound, "<html>SECRET</html>", ErrUnavailable},
		{http.StatusNotFound, `{"errors": ["unsupported path"]}`, ErrRefused},
		{http.StatusBadRequest, `{"errors": ["bad token SECRET"]}`, ErrRefused},
		{http.StatusTooManyRequests, `{"errors": []}`, ErrUnavailable},
		{http.StatusTemporaryRedirect, "", ErrUnavailable},
		{http.StatusOK, "{}", ErrUnavailable},
		{http.StatusOK, strings.Repeat(" ", maxResponseSize+1), ErrUnavailable},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/v1/auth/token/lookup-self":
				fmt.Fprint(w, "{}")
			default:
				w.Header().Set("Location", "/redirected")
				w.WriteHeader(test.status)
				fmt.Fprint(w, test.body)
			}
		}))
		_, err := newClient(t, object{"Address": server.URL}, Options{}).Root(t.Context())
		if !errors.Is(err, test.want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("status %d with %.40q: got error %v, want %v without the token", test.status, test.body, err, test.want)
		}
		server.Close()
	}
}

func TestTLSAndNamespaces(t *testing.T) {
	v, dir := fakevault.New(t), t.TempDir()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		want := "team"
		if strings.Contains(r.URL.Path, "/inter") {
			want = "mesh"
		}
		if got := r.Header.Get("X-Vault-Namespace"); got != want {
			t.Errorf("%s is in namespace %q, want %q", r.URL.Path, got, want)
		}
		v.ServeHTTP(w, r)
	}))
	defer server.Close()
	file := filepath.Join(dir, "ca.pem")
	writeFile(t, file, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	for _, test := range []struct {
		settings object
		want     error
	}{
		{object{}, ErrUnavailable},
		{object{"CAFile": file}, nil},
		{object{"CAPath": dir, "TLSServerName": "example.com"}, nil},
		{object{"CAFile": file, "TLSServerName": "other.test"}, ErrUnavailable},
		{object{"TLSSkipVerify": true}, nil},
	} {
		s := test.settings
		s["Address"], s["Token"], s["Namespace"], s["IntermediatePKINamespace"] = server.URL, v.Token(), "team", "mesh"
		use(t, newClient(t, s, Options{}), test.want)
	}
}

func TestCanceledCallerDoesNotCancelLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := fakevault.New(t)
		c := fakeClient(t, v, appRole())
		v.Hang(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := c.Login(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got error %v", err)
		}
		v.Hang(false)
		use(t, c, nil)
		if attempts := v.Requests("/login"); attempts != 1 {
			t.Errorf("%d login attempts", attempts)
		}
	})
}

func TestDeniedRequestsDoNotPostponeRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := fakevault.New(t)
		c := fakeClient(t, v, object{"Token": v.NewToken(10*time.Minute, 0)})
		v.Deny("/issuers", true)
		for range 120 {
			use(t, c, ErrRefused)
			if expiry, _ := c.TokenExpiry(); time.Until(expiry) < 4*time.Minute {
				t.Fatalf("the token has %v left", time.Until(expiry))
			}
			time.Sleep(7 * time.Second)
		}
	})
}

// By default, Vault locks a role for all its users after five invalid logins that are less than 15 minutes apart.
func TestInvalidSecretIDDoesNotLockTheRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, file := fakevault.New(t), filepath.Join(t.TempDir(), "secret-id")
		writeFile(t, file, "wrong")
		c := fakeClient(t, v, loginWith("approle", object{"role_id": fakevault.RoleID, "secret_id_file_path": file}))
		for want := 1; want <= 2; want++ {
			for range 59 {
				use(t, c, ErrRefused)
				time.Sleep(time.Minute)
			}
			if attempts := v.Requests("auth/approle/login"); attempts != 2*want { // each is followed by a probe of the role
				t.Errorf("%d login attempts in %d hours, want one an hour", attempts, want)
			}
			time.Sleep(2 * time.Minute)
		}
		writeFile(t, file, fakevault.SecretID)
		time.Sleep(maxLoginInterval)
		use(t, c, nil)
	})
}
