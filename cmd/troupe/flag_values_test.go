package main

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

func TestFlagsAcceptTimesAndSizesWithUnits(t *testing.T) {
	var timeout time.Duration
	var throttle int64
	set := pflag.NewFlagSet("test", pflag.ContinueOnError)
	durationFlag(set, &timeout, "timeout", time.Minute, "")
	throttleFlag(set, &throttle, "")
	if err := set.Parse([]string{"--timeout=2d", "--throttle=20MB"}); err != nil || timeout != 48*time.Hour || throttle != 20<<20 {
		t.Errorf("timeout = %v, throttle = %d, error %v, want 48h and 20 MiB", timeout, throttle, err)
	}
	for _, args := range []string{"--timeout=soon", "--throttle=7d"} {
		if err := set.Parse([]string{args}); err == nil || !strings.Contains(err.Error(), "write ") {
			t.Errorf("Parse(%s) = %v, want an error that says what to write", args, err)
		}
	}
}

func TestTopicConfigsAcceptUnits(t *testing.T) {
	got, err := parseConfigs([]string{"retention.ms=7d", "segment.bytes=100MB", "cleanup.policy=compact"})
	if err != nil || got["retention.ms"] != "604800000" || got["segment.bytes"] != "104857600" || got["cleanup.policy"] != "compact" {
		t.Errorf("parseConfigs = %v, %v, want milliseconds and bytes", got, err)
	}
	if _, err := parseConfigs([]string{"retention.ms=7x"}); err == nil || !strings.Contains(err.Error(), `--config retention.ms=7x: "7x" is not a duration`) {
		t.Errorf("parseConfigs with 7x = %v, want an error that names 7x", err)
	}
}

func TestTimestampMayBeDurationBeforeNow(t *testing.T) {
	now := time.Date(2026, 1, 31, 9, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Time{"-7d": now.AddDate(0, 0, -7), "-90m": now.Add(-90 * time.Minute), "0s": now} {
		if at, err := parseTimestamp(text, now); err != nil || at.timestamp != want.UnixMilli() {
			t.Errorf("parseTimestamp(%s) = %v, %v, want %v", text, time.UnixMilli(at.timestamp).UTC(), err, want)
		}
	}
	if at, err := parseTimestamp("7d", now); err == nil {
		t.Errorf("parseTimestamp(7d) = %d, want an error, since 7d without a minus is in the future", at.timestamp)
	}
}
