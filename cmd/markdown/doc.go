// Package markdown keeps the generated parts of cmd/SETTINGS.md and cmd/METRICS.md equal to the code. Only the tests of
// cmd/config and cmd/node import it.
package markdown
