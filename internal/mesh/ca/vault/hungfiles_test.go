package vault

import (
	"context"
	"errors"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/abandon"
	"lictor/internal/test/kit/fakevault"
)

func TestHungTLSFileDoesNotHoldNew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := parse(t, raw(object{"CAFile": "/hung/ca.pem"}))
		options := Options{ReadFile: func(string) ([]byte, error) {
			<-t.Context().Done()
			return nil, fs.ErrClosed
		}}
		if _, err := New(t.Context(), config, options); !errors.Is(err, abandon.ErrTimeout) || !strings.Contains(err.Error(), "/hung/ca.pem") {
			t.Errorf("got %v, want a timeout that names the file", err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel) // the leader's term ends
		if _, err := New(ctx, config, options); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want a cancellation", err)
		}
	})
}

func TestLoginOutlastsHungCredentialFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, recovered := fakevault.New(t), make(chan struct{})
		changes := loginWith("jwt", object{"role": "lictor", "path": "/hung/jwt"})
		changes["Address"] = fakevault.Address
		c := newClient(t, changes, Options{Dial: v.Dial, ReadFile: func(string) ([]byte, error) {
			<-recovered
			return []byte(fakevault.JWT), nil
		}})
		if err := c.Login(t.Context()); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "/hung/jwt") {
			t.Errorf("got %v, want an error that names the file", err)
		}
		close(recovered)
		time.Sleep(maxLoginInterval)
		use(t, c, nil)
	})
}
