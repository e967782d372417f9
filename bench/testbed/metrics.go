package testbed

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
)

// ErrNoMetric is wrapped by the error of ReadMetrics if a metric is missing.
var ErrNoMetric = errors.New("the broker has no metric")

// ReadMetrics reads the values of the named metrics from the admin server of a broker. These metrics must have no labels.
func ReadMetrics(ctx context.Context, admin string, names ...string) ([]float64, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+admin+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	reply, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close() //nolint:errcheck // only read
	return parseMetrics(reply.Body, names...)
}

// parseMetrics reads the values of the named metrics from a text in the format of Prometheus. These metrics must have no labels.
func parseMetrics(text io.Reader, names ...string) ([]float64, error) {
	values := make(map[string]float64)
	for lines := bufio.NewScanner(text); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), " ")
		if v, err := strconv.ParseFloat(value, 64); err == nil {
			values[name] = v
		}
	}
	found := make([]float64, len(names))
	for i, name := range names {
		value, exists := values[name]
		if !exists {
			return nil, fmt.Errorf("%w %s", ErrNoMetric, name)
		}
		found[i] = value
	}
	return found, nil
}
