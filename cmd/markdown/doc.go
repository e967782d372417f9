// Package markdown keeps the generated parts of cmd/manual/SETTINGS.md and cmd/manual/METRICS.md equal to the code. Only the tests of
// cmd/config and cmd/node import it.
package markdown
