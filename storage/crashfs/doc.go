// Package crashfs is a file system in memory that loses unsynced data. With it, a test can simulate a power cut of a
// log, of the metadata log or of a whole broker, and check which data is left.
//
//	what a program sees          what a power cut leaves
//	content and size             as of the last File.Sync, plus any part of the later changes
//	names in a directory         as of the last SyncDir, plus any part of the later changes that POSIX allows
//
// Crash returns one of the many states that the disk may have after a power cut. The caller's random source chooses the state:
//
//   - Content is kept in sectors of 512 bytes. Each sector independently has its content from the last Sync or from any
//     moment after it. So pages of 4 KiB are lost, kept, or torn, and writes reach the disk in any order.
//   - The size is the synced one or any later one. The content below that size may be missing, and then reads as zeros.
//     A sector that a truncation removed stays removed if the truncation has reached the disk: its old content never
//     comes back when the file grows again.
//   - Changes of names reach the disk in the order in which they were made, as on a journalling file system, or in
//     another order. In each of these orders, a change comes after the changes that it depends on, as POSIX requires. A
//     rename is whole or absent. A file whose name was never synced may be missing, even if its content was synced.
//
// A write to a file with the flag disk.Direct is also a step before its Sync. A power cut between the two is one in the middle of a
// direct write, and tears it.
//
// Kill simulates the end of the process, without a power cut. It returns a file system that still has the page cache, which a later
// Crash may lose.
//
// Crash and Kill return a new file system. The old one, and all files opened on it, then return ErrPowerOff. So
// goroutines of the old process cannot write to the new file system.
//
// Steps counts the calls that changed something. AfterStep cuts the power after the n-th of them, so that a test can
// crash at every step. RemoveAll and MkdirAll are one step for each name.
//
// FailSync simulates a failed sync on Linux: the page cache shows data that never reached the disk.
//
// Rot flips one bit of a file, as a failing disk does. Package faultfs makes calls fail, and can be used on
// top of this package.
//
// Not simulated: bytes torn inside a sector, unreadable sectors, disks that report a sync before it is done, and links.
//
// MemFS.CrashClone in package vfs of github.com/cockroachdb/pebble/v2 does something similar, but does not fit here.
// Files of that package have no Truncate, which a log needs to remove a torn tail. CrashClone leaves each block with
// either the synced or the last content, never with the content from a moment in between.
//
// Begin with fs.go, which implements disk.FS. node.go keeps the state, and crash.go chooses what is lost.
package crashfs
