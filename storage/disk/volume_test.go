package disk

import "testing"

func TestSyncfsReplacesFsyncsOnlyOnSafeFileSystemsAndKernels(t *testing.T) {
	for _, c := range []struct {
		fileSystem, release string
		want                bool
	}{
		{"ext4", "5.17.0", true},
		{"ext4", "5.17", true},
		{"xfs", "6.1.0-13-amd64", true},
		{"btrfs", "6.12-rc3+", true},
		{"ext4", "10.0.1", true},
		{"ext4", "5.16.20", false},
		{"ext4", "5.4.0-1034-aws", false},
		{"xfs", "5.14.0-362.8.1.el9_3.x86_64", false},
		{"ext4", "4.18.0-553.el8_10.x86_64", false},
		{"ext4", "5.10.16.3-microsoft-standard-WSL2", false},
		{"ext4", "", false},
		{"ext4", "unknown", false},
		{"ext2", "6.8.0-45-generic", false},
		{"overlay", "6.8.0-45-generic", false},
		{"fuse", "6.8.0-45-generic", false},
		{"fuse.sshfs", "6.8.0-45-generic", false},
		{"nfs4", "6.8.0-45-generic", false},
		{"", "6.8.0-45-generic", false},
	} {
		if got := syncsWhole(c.fileSystem, c.release); got != c.want {
			t.Errorf("syncsWhole(%q, %q) = %t, want %t", c.fileSystem, c.release, got, c.want)
		}
	}
}

func TestMountTypeIsFoundByID(t *testing.T) {
	const info = `22 1 253:0 / / rw,relatime shared:1 - ext4 /dev/vda rw
122 22 0:50 / /mnt/with\040-\040dash rw - overlay overlay rw,lowerdir=/l
36 22 8:1 /sub /data rw,noatime - xfs /dev/sda1 rw
`
	for id, want := range map[uint64]string{22: "ext4", 122: "overlay", 36: "xfs", 2: "", 1: ""} {
		if got := mountType(info, id); got != want {
			t.Errorf("type of mount %d = %q, want %q", id, got, want)
		}
	}
}
