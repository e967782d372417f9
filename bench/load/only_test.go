package main

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyWithoutMatchListsNames(t *testing.T) {
	all := []string{"start", "idle", "restart"}
	if got, err := selected("^start|idle", all, strings.Clone); err != nil || !slices.Equal(got, all[:2]) {
		t.Errorf("selected loads = %v, %v, want %v", got, err, all[:2])
	}
	if _, err := selected("stop", all, strings.Clone); err == nil || !strings.Contains(err.Error(), "restart") {
		t.Errorf("error without a match = %v, want a list of the names", err)
	}
}
