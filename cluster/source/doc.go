// Package source is the Kafka client with which a mirror reads the cluster that it follows: Apache Kafka 2.8 or later, or
// Troupe. It sends no request that writes.
//
// franz-go encodes the requests, chooses their versions, and logs in. This package chooses the broker for each request,
// because franz-go's own routing caches metadata and retries: a mirror needs fresh answers, and quick failures with their
// cause. The callers retry.
//
//	login.go        TLS and SASL
//	endpoint.go     the connection to one address, and its errors
//	client.go       which brokers the source has, and which one answers
//	survey.go       topics and their settings
//	bounds.go       offsets of partitions
//	fetch.go        batches, with the fetch sessions of session.go
//	groups.go       groups and their offsets
//	access.go       ACLs, quotas and users
//	permissions.go  what the login may not do
//
// No answer is trusted to match its request. An entry that is missing, repeated or impossible becomes an error, and an entry
// that was not asked for is ignored.
package source
