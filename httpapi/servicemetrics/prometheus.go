package servicemetrics

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"lictor/internal/foundation/shorten"
)

const (
	maxResponseBytes = 4 << 20 // about 2,500 edges
	maxJSONValues    = 250_000
	maxValue         = 1e15 // keeps sums finite
	maxReasonBytes   = 500  // of an error or the warnings in the log
)

// A responseError says what is wrong with a response of Prometheus, without quoting it.
type responseError string

func (e responseError) Error() string { return string(e) }

const (
	errTooLarge  responseError = "the response of Prometheus is too large"
	errMalformed responseError = "the response is not a Prometheus query result; check ui_config.metrics_proxy.base_url"
)

// publicError returns the error for API clients. Only the log has a network error or the reason that Prometheus gives,
// because they can contain addresses and received bytes.
func publicError(ctx context.Context, err error) error {
	var response responseError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &response):
		return response
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return ErrTimeout
	}
	return errors.New("the connection to Prometheus failed; the agent's log has the cause")
}

// A series is one element of a query result. An instant query sets Value, and a range query sets Values.
type series struct {
	Metric map[string]string
	Value  sample
	Values []sample
}

// A sample is a time in Unix seconds, and a number as a string.
type sample [2]any

// number returns the sample's value, unless that is no possible rate or latency. A quantile without requests is NaN.
func (s sample) number() (float64, bool) {
	text, _ := s[1].(string)
	value, err := strconv.ParseFloat(text, 64)
	return value, err == nil && value >= 0 && value <= maxValue
}

// post calls an endpoint of Prometheus's HTTP API. It uses the transport without a client, so it follows no redirect.
func (r *Reader) post(ctx context.Context, path string, form url.Values) ([]series, error) {
	base, err := url.Parse(r.config.BaseURL)
	if err != nil {
		return nil, errMalformed // err would quote the URL
	}
	form.Set("timeout", timeout.String())
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, base.JoinPath("api/v1", path).String(), strings.NewReader(form.Encode()))
	if err != nil {
		return nil, errMalformed
	}
	if base.User != nil {
		password, _ := base.User.Password()
		req.SetBasicAuth(base.User.Username(), password)
	}
	maps.Copy(req.Header, r.config.Header)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Host = req.Header.Get("Host") // if empty, that of the URL
	resp, err := r.transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	response, err := decode(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = responseError(fmt.Sprintf("the query failed: Prometheus returned status %d", resp.StatusCode))
	}
	switch {
	case err != nil && response.Error != "":
		return nil, fmt.Errorf("%w: %s", err, shorten.WithEllipsis(response.Error, maxReasonBytes))
	case err != nil:
		return nil, err
	case len(response.Warnings) > 0 && r.warnings.Allow("warnings"):
		r.config.Log.Warn("Prometheus returned warnings, so the traffic in the web UI may be incomplete",
			"warnings", shorten.WithEllipsis(strings.Join(response.Warnings, "; "), maxReasonBytes))
	}
	return response.Data.Result, nil
}

type queryResponse struct {
	Status, Error string
	Warnings      []string
	Data          struct{ Result []series }
}

// decode reads a response. After an error, the response's Error may have the reason.
func decode(from io.Reader) (queryResponse, error) {
	var response queryResponse
	body, err := io.ReadAll(io.LimitReader(from, maxResponseBytes+1))
	if err != nil {
		return response, fmt.Errorf("read response: %w", err)
	}
	// Counting the values first limits the memory that a body of tiny ones would take.
	if len(body) > maxResponseBytes || bytes.Count(body, []byte(",")) > maxJSONValues {
		return response, errTooLarge
	}
	if json.Unmarshal(body, &response) != nil || response.Status != "success" {
		return response, errMalformed
	}
	return response, nil
}
