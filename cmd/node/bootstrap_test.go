package node_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"testing"

	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
)

// editJSON changes fields of a state file, which it creates if necessary. It returns all fields of the file.
func editJSON(t *testing.T, disk *crashfs.FS, name string, fields map[string]any) map[string]any {
	t.Helper()
	f, err := disk.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	size, err := f.Size()
	if err != nil {
		t.Fatal(err)
	}
	content, all := make([]byte, size), map[string]any{}
	if size > 0 {
		if _, err := f.ReadAt(content, 0); err != nil {
			t.Fatal(err)
		}
		numbers := json.NewDecoder(bytes.NewReader(content))
		numbers.UseNumber() // a float64 would round 64-bit ids
		if err := numbers.Decode(&all); err != nil {
			t.Fatal(err)
		}
	}
	maps.Copy(all, fields)
	delete(all, "crc32c") // as an older version writes meta.json
	if content, err = json.Marshal(all); err != nil {
		t.Fatal(err)
	}
	if err := f.Truncate(int64(len(content))); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(content, 0); err != nil {
		t.Fatal(err)
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	return all
}

func TestInterruptedFounderContinuesWithSameCluster(t *testing.T) {
	for name, metadataLog := range map[string]bool{"before the metadata log was created": false, "after the metadata log was created": true} {
		t.Run(name, func(t *testing.T) {
			disk := founded(t, "/a")
			meta := editJSON(t, disk, "/a/meta.json", nil)
			cluster := meta["cluster_id"].(string)
			// Change the files as if the broker had been interrupted while it founded the cluster.
			editJSON(t, disk, "/a/meta.json", map[string]any{"cluster_id": ""})
			editJSON(t, disk, "/a/beginning.json", map[string]any{"cluster_id": cluster, "directory_id": meta["directory_id"], "founding": true})
			if !metadataLog {
				if err := errors.Join(disk.RemoveAll("/a/__cluster_metadata"), disk.Remove("/a/metadata-positions")); err != nil {
					t.Fatal(err)
				}
			}
			// A broker that was founding a cluster needs no answer from the brokers in its join list.
			n, err := node.Start(t.Context(), joining("127.0.0.1:1"), options(t, disk))
			if err != nil {
				t.Fatal(err)
			}
			stopBroker(t, n)
			if n.Ready().ClusterID != cluster {
				t.Errorf("cluster after the interruption = %s, want %s", n.Ready().ClusterID, cluster)
			}
			if _, err := disk.Stat("/a/beginning.json"); err == nil {
				t.Error("beginning.json exists after the start, want it removed")
			}
		})
	}
}

func TestBootstrapFileOfAnotherDirectoryIsIgnored(t *testing.T) {
	disk := crashfs.New()
	if err := disk.MkdirAll("/a", 0o755); err != nil {
		t.Fatal(err)
	}
	editJSON(t, disk, "/a/beginning.json", map[string]any{"cluster_id": "another", "directory_id": "another", "founding": true})
	n := startBroker(t, disk)
	if n.Ready().ClusterID == "another" {
		t.Error("the broker used the cluster id of another directory, want one of its own")
	}
}
