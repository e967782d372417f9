package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

func TestForEachReportsInterruptWhenElementsAreLeft(t *testing.T) {
	for _, c := range []struct {
		name string
		list []int
		at   int // the interrupt comes during the call for this element; the call succeeds
		want error
		done int
	}{
		{"interrupt at the second of three elements", []int{1, 2, 3}, 2, context.Canceled, 2},
		{"interrupt at the last element", []int{1, 2, 3}, 3, nil, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			done := 0
			err := forEach(ctx, c.list, func(one int) error {
				done++
				if one == c.at {
					interrupt()
				}
				return nil
			})
			if !errors.Is(err, c.want) || done != c.done {
				t.Errorf("calls = %d, error = %v, want %d and %v", done, err, c.done, c.want)
			}
		})
	}
}

func TestConnectErrorNamesRightPort(t *testing.T) {
	broker := startBroker(t, t.TempDir())
	for _, c := range []struct {
		bootstrap string
		code      int
		want      string
	}{
		{"http://" + broker.ready["kafka"] + "/", exitDone, ""},
		{broker.ready["cluster"], exitFailed, "this port is for other brokers; clients connect to " + broker.ready["kafka"]},
		{broker.ready["admin"], exitFailed, "that is the admin port of a broker"},
		{"ssl://" + broker.ready["kafka"], exitUsage, "write host:port without ssl://, and encrypt with --tls"},
	} {
		got := inProcess(t, "", "topic", "list", "--bootstrap", c.bootstrap)
		if got.code != c.code || !strings.Contains(got.err, c.want) {
			t.Errorf("--bootstrap %s: exit code = %d, stderr = %q, want %d and %q", c.bootstrap, got.code, got.err, c.code, c.want)
		}
	}
}

func TestCommandForManyNamesGoesOnWhileItMakesProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := wire.WithPatience(t.Context(), adminTimeout) // as in withClient
		defer cancel()
		request := func() error {
			time.Sleep(adminTimeout / 2)
			return ctx.Err()
		}
		names := slices.Repeat([]string{"g"}, 3*maxRequests)
		if err := forEach(ctx, names, func(string) error { return request() }); err != nil {
			t.Errorf("requests in a row = %v, want no error", err)
		}
		describe := func(context.Context, *client.Client, string) (*groupJSON, error) { return new(groupJSON), request() }
		if groups, err := describeGroups(ctx, nil, consumerGroups, names, describe); len(groups) != len(names) {
			t.Errorf("described groups = %d, %v; want %d", len(groups), err, len(names))
		}
	})
}
