package config

import "strings"

// Objection says why an operator should change a setting. Its texts never contain a secret.
type Objection struct {
	Key     string // the setting, or the variable if it names no setting
	Problem string // what the broker does, and how that differs from what the operator probably expects
	Remedy  string // what to do next

	// Refusal keeps a new broker from starting. A broker that already belongs to a cluster starts, because an upgrade
	// must not stop it.
	Refusal bool
}

// RefusedError is the error of node.Start for a new broker with settings that it refuses. The broker has written nothing.
type RefusedError struct{ Refusals []Objection }

// Error returns one line for each setting.
func (e *RefusedError) Error() string {
	lines := make([]string, len(e.Refusals))
	for i, o := range e.Refusals {
		lines[i] = o.Key + ": " + o.Problem + "; " + o.Remedy
	}
	return strings.Join(lines, "\n")
}
