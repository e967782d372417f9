package main

import (
	"fmt"
	"regexp"
	"strings"
)

// selected returns the loads whose names match the flag --only. If none matches, the error lists all names.
func selected[T any](only string, all []T, nameOf func(T) string) (found []T, _ error) {
	pattern, err := regexp.Compile(only)
	if err != nil {
		return nil, fmt.Errorf("--only: %w", err)
	}
	names := make([]string, len(all))
	for i, one := range all {
		if names[i] = nameOf(one); pattern.MatchString(names[i]) {
			found = append(found, one)
		}
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("--only %s matches none of these names:\n  %s", only, strings.Join(names, "\n  "))
	}
	return found, nil
}
