// Package monitoring tests the metrics of brokers with a real Prometheus. It runs the alert rules and the queries of the dashboard in
// cmd/exposition, and queries the metrics that public dashboards for Kafka and Redpanda need.
package monitoring

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// Prometheus is a running Prometheus server.
type Prometheus struct {
	address string
	process *testbed.Program
}

// Start starts Prometheus with a configuration. Its data is in the directory of the configuration.
func Start(ctx context.Context, config, address string) (*Prometheus, error) {
	process, err := testbed.StartProgram(exec.CommandContext(ctx, "prometheus", //nolint:gosec // arguments of a test
		"--config.file", config, "--web.listen-address", address,
		"--storage.tsdb.path", filepath.Join(filepath.Dir(config), "data")))
	return &Prometheus{address, process}, err
}

// Stop kills Prometheus, and waits until it has ended.
func (p *Prometheus) Stop() { p.process.End(syscall.SIGKILL) }

// get sends a request to the API of Prometheus, and decodes the field "data" of the answer.
func (p *Prometheus) get(ctx context.Context, path string, data any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.address+"/api/v1/"+path, nil)
	if err != nil {
		return err
	}
	reply, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = reply.Body.Close() }()
	answer := struct {
		Data  any
		Error string
	}{Data: data}
	if err := json.NewDecoder(reply.Body).Decode(&answer); err != nil {
		return fmt.Errorf("answer to %s: %w", path, err)
	}
	if answer.Error != "" {
		return errors.New(answer.Error)
	}
	return nil
}

// Series is one time series in the result of a query.
type Series struct {
	Metric map[string]string
	Value  [2]any // time, and the value as a text
}

// Query runs a PromQL query for the current time.
func (p *Prometheus) Query(ctx context.Context, query string) ([]Series, error) {
	var data struct{ Result []Series }
	err := p.get(ctx, "query?query="+url.QueryEscape(query), &data)
	return data.Result, err
}

// Firing returns the names of the alerts that fire, sorted.
func (p *Prometheus) Firing(ctx context.Context) ([]string, error) {
	var data struct {
		Alerts []struct {
			State  string
			Labels map[string]string
		}
	}
	if err := p.get(ctx, "alerts", &data); err != nil {
		return nil, err
	}
	names := []string{}
	for _, alert := range data.Alerts {
		if alert.State == "firing" {
			names = append(names, alert.Labels["alertname"])
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}
