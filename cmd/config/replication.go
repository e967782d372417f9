package config

import "github.com/troupe-mq/troupe/cluster/metadata"

// replicationObjections returns the objections to the settings for the size of batches.
func replicationObjections(static map[string]string) (objections []Objection) {
	if key := "message.max.bytes"; metadata.ExceedsLargestBatch(key, static[key]) {
		objections = append(objections, Objection{
			Key:     key,
			Problem: "brokers can send each other batches of up to 60 MiB, so the broker applies this limit instead of the higher value",
			Remedy:  "keep the batches of producers below 60 MiB, and set at most 62914560",
		})
	}
	return objections
}
