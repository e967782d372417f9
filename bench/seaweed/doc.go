// Package seaweed starts SeaweedFS for tests: a real server with the interface of S3, on the loopback interface. The flag
// -weed names its program, which ".ci/run backup" and ".ci/run tiering" install. The tests here use it for backups.
package seaweed
