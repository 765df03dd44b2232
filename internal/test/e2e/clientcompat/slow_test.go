//go:build e2e && linux

package clientcompat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// trickle copies a chunk four times a second, until ctx ends.
func trickle(ctx context.Context, to io.Writer, from io.Reader, chunk int64) error {
	for ctx.Err() == nil {
		if _, err := io.CopyN(to, from, chunk); err != nil {
			return err
		}
		time.Sleep(250 * time.Millisecond)
	}
	return nil
}

// slowReaders downloads five results of 8.5 MiB at 128 KiB/s until the bystander is done, and the rest at full speed. Together they
// stay below the memory that a client agent allows in flight.
func slowReaders(t *testing.T, server *proccluster.Agent) client {
	values := storePrefix(t, server, "export", 17)
	r, err := server.Do(t.Context(), "GET", "/v1/kv/export?recurse", "")
	proccluster.Must(t, cmp.Or(err, hasValues(r.Body, values...)))
	checksum := crc32.ChecksumIEEE([]byte(r.Body)) // decoding each download would take seconds

	prefixes := []string{"ex", "exp", "expo", "expor", "export"} // different queries for the same keys
	return func(a *proccluster.Agent) error {
		slow, finish := context.WithCancel(t.Context())
		defer finish()
		results := make(chan error, len(prefixes))
		for _, prefix := range prefixes {
			s, err := send(a, "GET", "/v1/kv/"+prefix+"?recurse", 0)
			if err != nil {
				return err
			}
			defer s.Close()
			body, err := s.awaitHeader()
			if err != nil {
				return fmt.Errorf("start download: %w", err)
			}
			go func() { results <- download(slow, body, checksum) }()
		}
		err := bystand(a)
		finish()
		for range prefixes {
			err = cmp.Or(err, <-results)
		}
		return err
	}
}

func download(slow context.Context, body io.Reader, want uint32) error {
	sum := crc32.NewIEEE()
	err := trickle(slow, sum, body, 32<<10)
	if err == nil {
		_, err = io.Copy(sum, body)
	}
	if err != nil {
		return fmt.Errorf("download: %w", err)
	}
	if sum.Sum32() != want {
		return errors.New("a slow download differs from one at full speed")
	}
	return nil
}

// slowUploaders sends 100 values of 512 KiB at 4 KiB/s until the bystander is done. Four uploads then finish. The others
// disconnect, and must store nothing.
func slowUploaders(t *testing.T, server *proccluster.Agent) client {
	const uploads, finished = 100, 4
	value := newValue(maxValueSize)
	return func(a *proccluster.Agent) error {
		slow, finish := context.WithCancel(t.Context())
		defer finish()
		prefix, results := "/v1/kv/"+a.Name+"/", make(chan error, uploads)
		for i := range uploads {
			s, err := send(a, "PUT", fmt.Sprint(prefix, i), len(value))
			if err != nil {
				return err
			}
			defer s.Close()
			go func() { results <- upload(slow, s, strings.NewReader(value), i < finished) }()
		}
		if err := bystand(a); err != nil {
			return err
		}
		finish()
		for range uploads {
			if err := <-results; err != nil {
				return fmt.Errorf("upload: %w", err)
			}
		}
		r, err := server.Do(t.Context(), "GET", prefix+"?recurse", "")
		return cmp.Or(err, hasValues(r.Body, slices.Repeat([]string{value}, finished)...))
	}
}

func upload(slow context.Context, s socket, body io.Reader, complete bool) error {
	defer s.Close()
	if err := trickle(slow, s, body, 1<<10); err != nil || !complete {
		return err
	}
	if _, err := io.Copy(s, body); err != nil {
		return err
	}
	_, err := s.receive()
	return err
}
