package backup

import (
	"path"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// ValidatePattern checks a pattern for the names of topics. In a pattern, * stands for any characters.
func ValidatePattern(pattern string) error {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-*"
	if pattern == "" || len(pattern) > wire.MaxTopicName || strings.Trim(pattern, allowed) != "" {
		return wire.Errorf(wire.InvalidRequest, "%.300q is not a pattern for topics: write a name, with * for any characters, such as logs-*", pattern)
	}
	return nil
}

// Excluded reports whether valid patterns leave out the records of a topic. They never apply to internal topics.
func Excluded(patterns []string, topic string) bool {
	return !wire.IsInternalTopic(topic) && slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, topic)
		return matches
	})
}
