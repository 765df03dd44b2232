package vault

import (
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/test/kit/fakevault"
)

func TestRoleCreatedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := fakevault.New(t)
		v.HideRole(true)
		c := fakeClient(t, v, appRole())
		use(t, c, ErrRefused)
		time.Sleep(10 * time.Minute)
		v.HideRole(false)
		time.Sleep(maxLoginInterval + newRoleDelay + time.Second)
		if v.Logins() != 1 {
			t.Errorf("%d logins, want 1", v.Logins())
		}
	})
}

func TestRetryLoginDoesNotLockTheRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := fakevault.New(t)
		c := fakeClient(t, v, loginWith("approle", object{"role_id": fakevault.RoleID, "secret_id": "wrong"}))
		for want := 2; want <= 4; want += 2 {
			for range 10 {
				c.RetryLogin()
				use(t, c, ErrRefused)
			}
			if attempts := v.Requests("/login") / 2; attempts != want { // each is followed by a probe of the role
				t.Errorf("%d invalid logins, want %d", attempts, want)
			}
			time.Sleep(lockoutReset + time.Second)
		}
	})
}
