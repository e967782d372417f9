// Package engines checks the packages, the images and the Helm chart on a real Docker, systemd and Kubernetes. It has only tests:
//
//	.ci/run prepare    fetches and builds all that the checks need, into .ci/cache/engines
//	.ci/run engines    runs the checks, which need no network; ENGINES=REGEXP chooses some of them
//
// The checks use the engines that the commands docker, kubectl and helm reach, and touch only what they have created there.
// They take their commands from the pages, and run them in a directory in which dist is a release. The program traffic
// produces and consumes throughout, and finds records that are lost or doubled.
//
// Start reading at shell_test.go.
package engines
