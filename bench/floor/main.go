// Command floor is a minimal broker for Kafka clients. Benchmarks compare Troupe with it, to show what Troupe's features cost. It has no
// replication, recovery, consumer groups or authentication, so do not use it for anything else.
//
//	produce: frame ── parsed in place ── CRC-32C ── one pwrite per batch ── answer
//	fetch:   frame ── search in a sparse index ── header + sendfile
//
// This broker also has no actors, metrics or admission control, so the difference to Troupe includes their cost. Like Troupe, it
// verifies checksums, sets base offsets and leader epochs, finds fetch offsets with a sparse index, and lets empty fetches
// wait.
//
// With -durability none, an answer means that the batch is in the page cache. Each connection has one goroutine.
//
// With -durability group, the broker answers a produce request with acks=all after an fdatasync, which all waiting batches share. A second
// goroutine of each connection sends the answers. Consumers can read a batch before this fdatasync, unlike in
// Troupe with durability=fsync.
//
//	main.go       flags and listener
//	conn.go       frames of a connection, and the order of answers
//	produce.go    append
//	fetch.go      search, sendfile, long poll
//	admin.go      ApiVersions, Metadata, ListOffsets, topics
//	partition.go  a log in one file
//
// Start it with "go run ./bench/floor". bench/load starts it automatically.
package main

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	listen := flag.String("listen", "127.0.0.1:0", "address to listen on and to advertise; port 0 stands for any free port")
	data := flag.String("data", "", "data directory (default: a temporary one, removed at the end)")
	durability := flag.String("durability", "none",
		"none: acknowledge records that are in the page cache; "+
			"group: acknowledge them after an fdatasync, which many batches share")
	flag.Parse()
	if err := run(*listen, *data, *durability); err != nil {
		fmt.Fprintln(os.Stderr, "floor:", err)
		os.Exit(1)
	}
}

func run(listen, data, durability string) error {
	if durability != "none" && durability != "group" {
		return fmt.Errorf("durability %q: want none or group", durability)
	}
	if data == "" {
		temporary, err := os.MkdirTemp("", "floor-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(temporary) //nolint:errcheck // the process ends anyway
		data = temporary
	} else if err := os.MkdirAll(data, 0o755); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", listen)
	if err != nil {
		return err
	}
	end := make(chan os.Signal, 1)
	signal.Notify(end, os.Interrupt, syscall.SIGTERM)

	b := newBroker(data, durability == "group", listener.Addr().(*net.TCPAddr))
	fmt.Printf("ready kafka=%s data=%s\n", listener.Addr(), data)
	go b.serve(listener)
	<-end
	return nil
}

// serve accepts connections until the listener is closed.
func (b *broker) serve(listener net.Listener) {
	for {
		c, err := listener.Accept()
		if err != nil {
			return
		}
		go newConn(b, c.(*net.TCPConn)).serve()
	}
}
