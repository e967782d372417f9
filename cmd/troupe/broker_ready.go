package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
)

// readyTimeout is how long troupe broker --is-ready waits for the answer of the running broker.
const readyTimeout = 3 * time.Second

// askReady returns an error unless the broker that runs on this machine with the given configuration is ready.
func askReady(ctx context.Context, cfg config.Config) error {
	address, encrypted := cfg.Admin, cfg.AdminSecurity.TLS != nil
	if cfg.AdminSecurity.Probes != "" {
		address, encrypted = cfg.AdminSecurity.Probes, false
	}
	if address == config.AdminOff {
		return errors.New(config.KeyAdmin + " is off, so the broker has no port that reports whether it is ready: set an address, or set " + config.KeyProbes)
	}
	if encrypted && cfg.AdminSecurity.TLS.ClientAuth == tls.RequireAndVerifyClientCert {
		return errors.New("the admin port demands a certificate, which this check does not have: set " + config.KeyProbes)
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return err
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	url := "http://" + net.JoinHostPort(host, port) + "/readyz"
	client := http.Client{Timeout: readyTimeout}
	if encrypted {
		url = strings.Replace(url, "http", "https", 1)
		// The certificate names the machine, not its loopback address.
		client.Transport = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return fmt.Errorf("the broker does not answer: %w", err)
	}
	defer func() { _ = response.Body.Close() }()
	switch response.StatusCode {
	case http.StatusOK, http.StatusUnauthorized, http.StatusForbidden:
		return nil // 401 or 403: the broker answers, but shows its state only after a login (admin.monitoring.login)
	}
	reason, _ := io.ReadAll(io.LimitReader(response.Body, 1000)) // if this fails, the error has only the status
	return fmt.Errorf("the broker is not ready: %s: %s", response.Status, strings.TrimSpace(string(reason)))
}
