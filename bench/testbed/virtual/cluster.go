package virtual

import (
	"fmt"
	"maps"
	"sync"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/storage/crashfs"
)

// Data is the first data directory of each broker.
const Data = "/data"

// Cluster is a group of brokers with the same settings.
type Cluster struct {
	*World

	Brokers []*Broker // in the order of Add; the first is the founder

	number   int // counted from 1
	settings map[string]string
}

// NewCluster returns a cluster whose brokers have empty disks, and are not started yet.
func (w *World) NewCluster(brokers int, settings map[string]string) *Cluster {
	c := &Cluster{World: w, number: len(w.clusters) + 1, settings: settings}
	w.clusters = append(w.clusters, c)
	for range brokers {
		c.Add()
	}
	return c
}

// Add returns a further broker, which joins the founder once it is started. Broker 3 of the second cluster runs on 127.0.2.3.
func (c *Cluster) Add() *Broker {
	b := &Broker{ID: int32(len(c.Brokers) + 1), Config: config.Default(), Files: 4096, world: c.World, disk: crashfs.New()}
	b.Host = fmt.Sprintf("127.0.%d.%d", c.number, b.ID)
	b.Config.Listeners, b.Config.Cluster, b.Config.Admin = config.ListenAt(b.Host+":9092"), b.Host+":7946", config.AdminOff
	b.Config.Data, b.Config.Static = []string{Data}, map[string]string{}
	maps.Copy(b.Config.Static, c.settings)
	if len(c.Brokers) > 0 {
		b.Config.Join = []string{c.Brokers[0].Config.Cluster}
	}
	c.Brokers = append(c.Brokers, b)
	return b
}

// Found starts the brokers one after the other, so that each gets its ID, and waits until they serve clients.
func (c *Cluster) Found() {
	c.T.Helper()
	for _, b := range c.Brokers {
		b.Start(nil)
		c.Await("a new broker serves clients", b.Ready)
	}
}

// StopAtOnce stops all brokers cleanly. They cannot reach each other meanwhile, so all leaders and ISRs stay as they are.
func (c *Cluster) StopAtOnce() {
	for _, b := range c.Brokers {
		defer c.Network.Cut(b.Host, AnyHost)()
	}
	var stopping sync.WaitGroup
	for _, b := range c.Brokers {
		stopping.Go(b.Stop)
	}
	stopping.Wait()
}

// Addresses returns the addresses at which brokers serve clients.
func Addresses(brokers []*Broker) (addresses []string) {
	for _, b := range brokers {
		addresses = append(addresses, b.Config.Listeners[0].Address)
	}
	return addresses
}
