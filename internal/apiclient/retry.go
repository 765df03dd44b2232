package apiclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"lictor/internal/foundation/retry"
)

const (
	// MaxRetryWait limits the total time for which one request waits for Retry-After.
	MaxRetryWait = time.Minute
	// minRetryDelay keeps "Retry-After: 0" from causing a busy loop.
	minRetryDelay = time.Second
	// retryNoticeInterval limits the calls of Config.OnRateLimit, because a command may send thousands of requests.
	retryNoticeInterval = 30 * time.Second
)

// sendWithRetries sends a request, and sends it again after each 429 response with Retry-After. The agent did not execute such a
// request, so this is safe for writes too. It returns the last 429 if the next attempt would come after MaxRetryWait or the deadline
// of the request's context, or if the body is a stream, which cannot be read again.
func (c *Client) sendWithRetries(req *http.Request) (*http.Response, error) {
	ctx := req.Context()
	canResend := req.Body == nil || req.GetBody != nil
	for remaining := MaxRetryWait; ; {
		res, err := c.send(req)
		status, responded := errors.AsType[*Status](err)
		if !responded || !canResend {
			return res, err
		}
		delay, ok := status.RetryAfter()
		if !ok || delay > remaining || expiresWithin(ctx, delay) {
			return nil, status
		}
		if c.config.OnRateLimit != nil && c.retryNotices.Allow("") {
			c.config.OnRateLimit(status)
		}
		if err := retry.Sleep(ctx, delay); err != nil {
			return nil, fmt.Errorf("wait for the rate limit: %w", err)
		}
		remaining -= delay
		req = req.Clone(ctx)
		if req.GetBody != nil {
			req.Body, err = req.GetBody()
			if err != nil {
				return nil, err
			}
		}
	}
}

// RetryAfter returns the delay that a 429 response asks for. Health endpoints use 429 for "unhealthy", and send no Retry-After.
func (s *Status) RetryAfter() (delay time.Duration, ok bool) {
	if s.Code != http.StatusTooManyRequests {
		return 0, false
	}
	value := s.header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
		return max(time.Duration(seconds)*time.Second, minRetryDelay), true
	}
	if date, err := http.ParseTime(value); err == nil {
		return max(time.Until(date), minRetryDelay), true
	}
	return 0, false
}

func expiresWithin(ctx context.Context, d time.Duration) bool {
	deadline, ok := ctx.Deadline()
	return ok && time.Until(deadline) <= d
}
