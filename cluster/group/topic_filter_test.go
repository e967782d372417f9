package group

import (
	"fmt"
	"testing"
)

func TestTopicFilterHasItsNamesAndFewOthers(t *testing.T) {
	var used TopicFilter
	for n := range 10 {
		used.Add(fmt.Sprint("topic-", n))
	}
	others := 0
	for n := range 2000 {
		var changed TopicFilter
		changed.Add(fmt.Sprint("topic-", n))
		switch overlaps := used.Overlaps(&changed); {
		case n < 10 && !overlaps:
			t.Errorf("the filter lacks topic-%d, which was added", n)
		case n >= 10 && overlaps:
			others++
		}
	}
	if others > 20 {
		t.Errorf("other names that a filter of 10 names seems to have = %d of 1990, want at most 20", others)
	}
}
