package backup

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// maxNamesBytes limits wire.Backup.MirroredNames, which is in the metadata image and in each list of backups.
const maxNamesBytes = 8 << 10

// SetMirrored notes the mirrored topics of a backup. A cut cannot keep their transactions whole, since the coordinators
// are at the source.
func SetMirrored(b *wire.Backup, topics []string) {
	names := strings.Join(slices.Sorted(slices.Values(topics)), ",")
	if len(names) > maxNamesBytes {
		names = names[:strings.LastIndexByte(names[:maxNamesBytes], ',')]
	}
	b.MirroredTopics, b.MirroredNames = len(topics), names
}

// Torn returns a warning that names the topics of a backup in which transactions can be torn, or "". If a topic is given,
// the warning is only about that one.
func Torn(b *wire.Backup, topic string) string {
	names := strings.Split(b.MirroredNames, ",")
	where, unnamed := strings.Join(names, ", "), b.MirroredTopics-len(names)
	switch {
	case b.MirroredTopics == 0:
		return ""
	case slices.Contains(names, topic):
		where = topic
	case topic != "" && (unnamed == 0 || topic < names[len(names)-1]):
		return ""
	case topic != "":
		where = "perhaps " + topic
	case unnamed > 0:
		where += fmt.Sprintf(" and %d more", unnamed)
	}
	return "transactions can be torn in the topics that a mirror was copying: " + where
}
