package jwt

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"lictor/internal/foundation/retry"
)

const maxRetries = 10

// send sends a request, and repeats it after a 429 or 5xx response with Retry-After. It waits at most requestTimeout in total,
// and returns the last response if the next attempt would be too late.
func (c *Client) send(r *http.Request) (*http.Response, error) {
	ctx, deadline := r.Context(), time.Now().Add(requestTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	for retries := 0; ; retries++ {
		response, err := c.http.Do(r)
		if err != nil {
			return nil, err
		}
		delay, again := retryAfter(response)
		if !again || retries == maxRetries || delay >= time.Until(deadline) || (r.Body != nil && r.GetBody == nil) {
			return response, nil
		}
		response.Body.Close()
		if retry.Sleep(ctx, delay) != nil {
			return nil, fmt.Errorf("wait for Retry-After of %s: %w", r.URL.Host, ctx.Err())
		}
		if r = r.Clone(ctx); r.GetBody != nil {
			if r.Body, err = r.GetBody(); err != nil {
				return nil, err
			}
		}
	}
}

func retryAfter(response *http.Response) (delay time.Duration, retry bool) {
	if response.StatusCode != http.StatusTooManyRequests && response.StatusCode < 500 {
		return 0, false
	}
	value := response.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 31); err == nil {
		return time.Duration(seconds) * time.Second, true
	}
	at, err := http.ParseTime(value)
	return time.Until(at), err == nil
}
