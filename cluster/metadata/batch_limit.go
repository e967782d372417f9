package metadata

import (
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// ExceedsLargestBatch reports whether a setting of a topic or broker allows larger batches than brokers accept.
func ExceedsLargestBatch(key, value string) bool {
	if key != "max.message.bytes" && key != "message.max.bytes" {
		return false
	}
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	return err == nil && n > wire.LargestBatchBytes
}

// storable returns a valid setting in the form in which the metadata log stores it. Normally that is the given form, so that tools
// which compare settings find the value that they have set.
func (img *Image) storable(key, value string) Setting {
	if ExceedsLargestBatch(key, value) && img.metadataVersion() < versionBatchLimit {
		value = strconv.Itoa(wire.LargestBatchBytes)
	}
	return Setting{key, value}
}
