// Package seaweed has only tests. They use SeaweedFS, a real server with the interface of S3, on the loopback interface.
// The flag -weed names its program, and ".ci/run backup" installs it.
package seaweed
