package proxy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/textfile"
)

const (
	tokenPollInterval = 500 * time.Millisecond
	tokenCheckTimeout = 15 * time.Second
)

// watchTokenFile follows the token file until ctx ends. Polling the content covers every way of replacing a file.
func (p *proxy) watchTokenFile(ctx context.Context) {
	if info, err := os.Stat(p.TokenFile); p.TokenFile == "" || (err == nil && !info.Mode().IsRegular()) {
		return // a pipe can be read only once
	}
	backoff := retry.Backoff{Min: tokenPollInterval, Max: maxRetryDelay}
	var failure string // the last one logged
	for delay := tokenPollInterval; retry.Sleep(ctx, delay) == nil; {
		err := p.reloadToken(ctx)
		if err == nil || ctx.Err() != nil {
			failure, delay = "", tokenPollInterval
			backoff.Reset()
			continue
		}
		if delay = backoff.Next(); failure != err.Error() {
			failure = err.Error()
			p.Log.Warn("failed to reload the token file, keeping the current token", "path", p.TokenFile, "error", err)
		}
	}
}

func (p *proxy) reloadToken(ctx context.Context) error {
	content, err := textfile.Read(p.TokenFile)
	token := strings.TrimSpace(string(content))
	switch {
	case err != nil:
		return err
	case token == "":
		return errors.New("the file is empty")
	case token == p.Client.Token():
		return nil
	}
	if err := p.checkToken(ctx, token); err != nil {
		return fmt.Errorf("check the new token: %w", err)
	}
	p.Client.SetToken(token)
	p.watches.restart()
	p.Log.Info("reloaded the token file", "path", p.TokenFile)
	return nil
}

// checkToken fails unless a token can get the proxy's certificate. That rules out a half-written token, and another
// service's token, with which queries for instances could succeed with empty results.
func (p *proxy) checkToken(ctx context.Context, token string) error {
	ctx, cancel := context.WithTimeout(ctx, tokenCheckTimeout)
	defer cancel()
	service := p.Static
	if service == nil {
		service = new(Service)
		if err := p.Client.Call(ctx, apiclient.Request{Path: serviceQuery(p.ProxyID).path, Token: token}, service); err != nil {
			return err
		}
	}
	return p.Client.Call(ctx, apiclient.Request{Path: "/v1/agent/connect/ca/leaf/" + service.Proxy.DestinationServiceName, Token: token}, nil)
}
