package seaweed

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

var weed = flag.String("weed", "", "program of SeaweedFS")

const keyID, secretKey = "troupe-key", "troupe-secret"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// StartServer starts a server with the empty bucket "backups". It skips the test without the flag -weed.
func StartServer(t *testing.T) (*testbed.Program, objects.Access) {
	if *weed == "" {
		t.Skip(`needs SeaweedFS: use ".ci/run backup" or ".ci/run tiering"`)
	}
	dir := t.TempDir()
	args := []string{
		"server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=256",
		"-volume.max=100", "-volume.preStopSeconds=0", "-s3", "-s3.port.iceberg=0",
		"-s3.localSocket=" + filepath.Join(dir, "s3"), "-filer.localSocket=" + filepath.Join(dir, "filer"),
	}
	addresses, err := testbed.FreeAddresses(8)
	must(t, err)
	for i, part := range []string{"s3", "master", "volume", "filer"} {
		port := func(n int) string { return strings.TrimPrefix(addresses[n], "127.0.0.1:") }
		args = append(args, "-"+part+".port="+port(2*i), "-"+part+".port.grpc="+port(2*i+1))
		t.Cleanup(func() { _ = os.Remove("/tmp/seaweedfs-" + part + "-grpc-" + port(2*i+1) + ".sock") }) // no flag moves this socket
	}
	command := exec.Command(*weed, args...)
	command.Dir, command.Env = dir, []string{"HOME=" + dir, "AWS_ACCESS_KEY_ID=" + keyID, "AWS_SECRET_ACCESS_KEY=" + secretKey}
	server, err := testbed.StartProgram(command)
	must(t, err)
	t.Cleanup(func() { server.End(syscall.SIGKILL) })

	client, err := minio.New(addresses[0], &minio.Options{Creds: credentials.NewStaticV4(keyID, secretKey, ""), Region: "us-east-1", MaxRetries: 1})
	must(t, err)
	ctx, cancel := testbed.Within(t.Context(), 5*time.Minute)
	defer cancel()
	// A new server accepts one object, and then pauses for about 20 s while it adds volumes. Concurrent puts fail meanwhile.
	ready := func() bool {
		_ = client.MakeBucket(ctx, "backups", minio.MakeBucketOptions{}) // fails if the bucket exists
		for range 10 {
			if _, err := client.PutObject(ctx, "backups", "probe", strings.NewReader("probe"), 5, minio.PutObjectOptions{}); err != nil {
				return false
			}
		}
		return client.RemoveObject(ctx, "backups", "probe", minio.RemoveObjectOptions{}) == nil
	}
	for !ready() {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-server.Ended():
			t.Fatalf("SeaweedFS has ended:\n%s", server.Log())
		case <-ctx.Done():
			t.Fatalf("SeaweedFS does not store an object:\n%s", server.Log())
		}
	}
	return server, objects.Access{Endpoint: "http://" + addresses[0], AccessKeyID: keyID, SecretAccessKey: wire.NewSecret(secretKey)}
}
