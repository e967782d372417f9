package main

import (
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire/slow"
)

func TestSecurityComparisonsMeasureAllQuantities(t *testing.T) {
	slow.Test(t)
	for _, c := range securityComparisons(buildTroupe(t), t.TempDir(), crowd{perSecond: 20, maxDelay: time.Minute}) {
		c.load.records, c.load.duration = 1000, 100*time.Millisecond
		expectAllQuantities(t, c)
	}
}

// oneRound runs a comparison once on each of its systems.
func oneRound(t *testing.T, c comparison) (round, error) {
	all, err := c.prepare(t.Context(), t.Output())
	if err != nil {
		return round{}, err
	}
	defer all.close()
	return all.round(t.Context(), false)
}

// expectAllQuantities runs a comparison once, and fails unless it has measured all its quantities.
func expectAllQuantities(t *testing.T, c comparison) {
	t.Helper()
	r, err := oneRound(t, c)
	if err != nil {
		t.Errorf("%s: %v", c.name, err)
		return
	}
	for _, q := range c.quantities {
		if base, test := r.base.values[q], r.tests[0].values[q]; base <= 0 || test <= 0 {
			t.Errorf("%s: %s = %v with %s, %v with %s; want values above 0", c.name, q.name, base, c.base.name, test, c.tests[0].name)
		}
	}
}
