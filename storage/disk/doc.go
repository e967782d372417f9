// Package disk is the broker's interface to the file system. The logs of partitions (package storage), the metadata log
// (package wal) and the broker's state files all use it. So tests can replace the disk of a whole broker: package crashfs
// simulates power cuts, and package faultfs makes calls fail.
//
//	fs.go         the interfaces FS and File; begin here
//	optional.go   further methods that an FS or a File may have
//	read.go       ReadFile reads a whole file of a limited size
//	replace.go    ReplaceFile replaces a file atomically
//	errors.go     errors that do not mean a broken disk
//	damage.go     Damage describes invalid data that a check has found in a file
//	osfs.go       OSFS, the real file system; osfs_*.go and lock_*.go have the system calls
//	volume.go     when one syncfs can replace the fsyncs of all files
package disk
