package node

import (
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/storage"
)

func TestDirectoryThatBecameBlankIsOffline(t *testing.T) {
	used := func(path, id string) foundDirectory {
		return foundDirectory{path, storage.Identity{DirectoryID: id, ClusterID: "c"}}
	}
	blank := func(path, id string) foundDirectory {
		return foundDirectory{path, storage.Identity{DirectoryID: id}}
	}
	for name, c := range map[string]struct {
		found []foundDirectory
		// listed has the directories in directories.json. Without this file, they come from the metadata, and have no
		// paths. If the metadata are missing too, one empty entry stands for any directory.
		listed []savedDirectory
		want   []savedDirectory
	}{
		"all in use": {
			found:  []foundDirectory{used("/a", "A"), used("/b", "B")},
			listed: []savedDirectory{{"/a", "A"}, {"/b", "B"}},
		},
		"a new directory": {
			found:  []foundDirectory{used("/a", "A"), blank("/b", "")},
			listed: []savedDirectory{{"/a", "A"}},
		},
		"a disk is not mounted": {
			found:  []foundDirectory{used("/a", "A"), blank("/b", ""), used("/c", "C")},
			listed: []savedDirectory{{"/a", "A"}, {"/b", "B"}, {"/c", "C"}},
			want:   []savedDirectory{{"/b", "B"}},
		},
		"a disk is not mounted, and its mount point has become a new directory": {
			found:  []foundDirectory{used("/a", "A"), blank("/b", "X")},
			listed: []savedDirectory{{"/a", "A"}, {"/b", "B"}},
			want:   []savedDirectory{{"/b", "B"}},
		},
		"a directory was moved, and a new one has its path": {
			found:  []foundDirectory{used("/a", "A"), used("/c", "B"), blank("/b", "")},
			listed: []savedDirectory{{"/a", "A"}, {"/b", "B"}},
		},
		"the broker has no cluster yet": {
			found:  []foundDirectory{blank("/a", "A"), blank("/b", "B")},
			listed: []savedDirectory{{"/a", "A"}, {"/b", "B"}},
		},
		"directories.json is missing, and one directory is new": {
			found:  []foundDirectory{used("/a", "A"), blank("/b", "")},
			listed: []savedDirectory{{"", "A"}},
		},
		"directories.json is missing, and a disk is not mounted": {
			found:  []foundDirectory{used("/a", "A"), blank("/b", "")},
			listed: []savedDirectory{{"", "A"}, {"", "B"}},
			want:   []savedDirectory{{"/b", "B"}},
		},
		"directories.json and the metadata are missing": {
			found:  []foundDirectory{used("/a", "A"), blank("/b", "")},
			listed: []savedDirectory{{}},
			want:   []savedDirectory{{"/b", ""}},
		},
	} {
		if got := offlineDirectories(c.found, c.listed); !slices.Equal(got, c.want) {
			t.Errorf("%s: offline directories = %v, want %v", name, got, c.want)
		}
	}
}
