package exposition

import "github.com/troupe-mq/troupe/wire"

// troupe writes the metrics with Troupe's own names, except those in the broker's Prometheus registry.
func (p *page) troupe(d *data) {
	p.offsets(d, "troupe_partition_log_end_offset", "Offset of the next record.", func(f *wire.PartitionFigures) int64 { return int64(f.LogEnd) })
	p.offsets(d, "troupe_partition_high_watermark", "Consumers can read the records below this offset.",
		func(f *wire.PartitionFigures) int64 { return int64(f.HighWatermark) })
	p.offsets(d, "troupe_partition_log_start_offset", "Offset of the first record.", func(f *wire.PartitionFigures) int64 { return int64(f.Start) })
	p.offsets(d, "troupe_partition_size_bytes", "Bytes of the log on disk.", func(f *wire.PartitionFigures) int64 { return f.Bytes })

	ofTopic := make([]string, len(d.Topics))
	for i := range d.Topics {
		ofTopic[i] = labels("topic", d.Topics[i].Topic)
	}
	topics := func(name, help string, value func(*wire.TopicFigures) int64, always bool) {
		p.each(len(d.Topics), name, counter, help, func(i int) (string, float64, bool) {
			return ofTopic[i], float64(value(&d.Topics[i])), always || served(&d.Topics[i])
		})
	}
	topics("troupe_topic_bytes_in_total", "Bytes appended since the broker started.", func(t *wire.TopicFigures) int64 { return t.Appended.BytesIn }, true)
	topics("troupe_topic_records_in_total", "Records appended since the broker started.",
		func(t *wire.TopicFigures) int64 { return t.Appended.RecordsIn }, true)
	topics("troupe_topic_produced_bytes_total", "Bytes from producers, without replication.",
		func(t *wire.TopicFigures) int64 { return t.Clients.BytesIn }, false)
	topics("troupe_topic_produced_records_total", "Records from producers, without replication.",
		func(t *wire.TopicFigures) int64 { return t.Clients.RecordsIn }, false)
	topics("troupe_topic_consumed_bytes_total", "Bytes sent to consumers.", func(t *wire.TopicFigures) int64 { return t.Clients.BytesOut }, false)
	topics("troupe_topic_consumed_records_total", "Records sent to consumers; partly an estimate.",
		func(t *wire.TopicFigures) int64 { return t.Clients.RecordsOut }, false)

	if d.Broker == wire.NoBroker {
		return
	}
	p.one("troupe_controller", "1 if this broker is the controller.", truth(d.Controller))
	counted := d.counts()
	p.one("troupe_partitions_led", "Partitions that this broker leads.", float64(counted.leads))
	p.one("troupe_partitions_under_replicated", "Partitions that this broker leads, and of which a replica is out of sync.", float64(counted.lacking))
	p.one("troupe_partitions_under_min_isr",
		"Partitions that this broker leads, and that refuse records because fewer replicas than min.insync.replicas are in sync.", float64(counted.underMinISR))
	if d.Controller {
		p.one("troupe_cluster_brokers", "Brokers that serve clients; only at the controller.", float64(d.working()))
		p.one("troupe_cluster_brokers_fenced", "Registered brokers that do not serve clients; only at the controller.", float64(len(d.Brokers)-d.working()))
		p.one("troupe_cluster_partitions_offline", "Partitions of the cluster that clients cannot use; only at the controller.", float64(d.Offline))
		p.backups(&d.backups)
		p.mirrors(d.mirrors.Mirrors)
	}
	p.disks(d)
	p.tiers(d)
	p.groupLag(d)
	p.shareGroups(d)
}

// offsets writes a metric of the partitions that this broker leads.
func (p *page) offsets(d *data, name, help string, value func(*wire.PartitionFigures) int64) {
	p.each(len(d.Partitions), name, gauge, help, func(i int) (string, float64, bool) {
		return d.ofLeader[i], float64(value(&d.Partitions[i])), d.Partitions[i].Known
	})
}

// served reports whether the broker leads partitions of a topic, or has exchanged records of the topic with clients.
func served(t *wire.TopicFigures) bool { return t.Leads || t.Clients != wire.Traffic{} }

// The fields of counts are numbers of partitions that this broker leads.
type counts struct{ leads, lacking, underMinISR, atMinISR int }

func (d *data) counts() (c counts) {
	for i := range d.Partitions {
		f := &d.Partitions[i]
		if f.Leader != d.Broker {
			continue
		}
		c.leads++
		if f.Lacking {
			c.lacking++
		}
		if f.InSync < f.MinISR {
			c.underMinISR++
		}
		if f.InSync == f.MinISR {
			c.atMinISR++
		}
	}
	return c
}

// working returns the number of brokers that are not fenced.
func (d *data) working() (working int) {
	for i := range d.Brokers {
		if !d.Brokers[i].Fenced {
			working++
		}
	}
	return working
}

// partitionsOfCluster returns the number of partitions of all topics. It is 0 except at the controller.
func (d *data) partitionsOfCluster() (partitions int) {
	for i := range d.Cluster {
		partitions += d.Cluster[i].Partitions
	}
	return partitions
}

func (p *page) disks(d *data) {
	disks := func(name, help string, value func(*wire.Disk) (float64, bool)) {
		p.each(len(d.Disks), name, gauge, help, func(i int) (string, float64, bool) {
			v, known := value(&d.Disks[i])
			return labels("path", d.Disks[i].Path), v, known
		})
	}
	disks("troupe_disk_online", "1 if the broker can use the log directory.", func(k *wire.Disk) (float64, bool) { return truth(k.Err == nil), true })
	disks("troupe_disk_size_bytes", "Size of the volume of the log directory.", func(k *wire.Disk) (float64, bool) { return float64(k.Total), k.Total >= 0 })
	disks("troupe_disk_free_bytes", "Free space of the volume of the log directory.",
		func(k *wire.Disk) (float64, bool) { return float64(k.Free), k.Free >= 0 })
	disks("troupe_disk_log_bytes", "Bytes of the partitions in the log directory.", func(k *wire.Disk) (float64, bool) { return float64(k.Logs), k.Err == nil })
}

// groupLag writes how far the groups are behind, by topic.
func (p *page) groupLag(d *data) {
	lags := d.lagByTopic()
	p.each(len(lags), "troupe_group_lag_records", gauge,
		"Records of the topic that the group has not committed. Partitions without a committed offset are not counted.",
		func(i int) (string, float64, bool) {
			return labels("group", lags[i].group, "topic", lags[i].topic), lags[i].records, lags[i].known
		})
	p.each(len(lags), "troupe_group_lag_seconds", gauge, "Age of the oldest record of the topic that the group has not committed, or 0.",
		func(i int) (string, float64, bool) {
			return labels("group", lags[i].group, "topic", lags[i].topic), lags[i].behind, lags[i].known
		})
	without := d.GroupsLeftOut
	for i := range d.Groups {
		if d.Groups[i].Offsets == nil {
			without++
		}
	}
	p.one("troupe_groups_without_lag",
		"Groups whose lag is missing here, because the broker coordinates more groups or offsets than group.lag.max.groups allows.", float64(without))
}

// shareGroups writes the metrics of each share group about its unprocessed records, by topic.
func (p *page) shareGroups(d *data) {
	type topicShare struct {
		labels string
		wire.ShareTotals
	}
	var topics []topicShare
	for i := range d.Groups {
		rest := d.Groups[i].Shared
		for len(rest) > 0 { // the partitions of a topic follow each other
			n := 1
			for n < len(rest) && rest[n].Topic == rest[0].Topic {
				n++
			}
			topics = append(topics, topicShare{labels("group", string(d.Groups[i].Group), "topic", rest[0].Topic), wire.NewShareTotals(rest[:n])})
			rest = rest[n:]
		}
	}
	write := func(name, help string, value func(*wire.ShareTotals) float64) {
		p.each(len(topics), name, gauge, help, func(i int) (string, float64, bool) { return topics[i].labels, value(&topics[i].ShareTotals), true })
	}
	write("troupe_share_group_lag_records", "Records of the topic that the share group has not processed.",
		func(t *wire.ShareTotals) float64 { return float64(t.Lag) })
	write("troupe_share_group_in_flight_records", "Records that members of the share group are processing.",
		func(t *wire.ShareTotals) float64 { return float64(t.InFlight) })
	write("troupe_share_group_waiting_records", "Records that wait for a member of the share group.",
		func(t *wire.ShareTotals) float64 { return float64(t.Waiting) })
	write("troupe_share_group_delivered_again_records", "Unprocessed records that a member has had before.",
		func(t *wire.ShareTotals) float64 { return float64(t.Again) })
	write("troupe_share_group_dead_records",
		"Records that were rejected or have reached the limit of deliveries, since the leaders of the partitions began to count.",
		func(t *wire.ShareTotals) float64 { return float64(t.Dead) })
	write("troupe_share_group_oldest_seconds", "Age of the oldest record that the share group has not processed, or 0.",
		func(t *wire.ShareTotals) float64 { return t.Oldest.Seconds() })
}

// topicLag says how far a group is behind in a topic.
type topicLag struct {
	group, topic string
	committed    float64 // sum of the committed offsets
	records      float64 // records that the group has not committed
	behind       float64 // age of the oldest of these records in seconds, or 0
	known        bool    // false if no leader of the topic has answered: then records and behind are 0
}

// lagByTopic adds up the lag of each group in the partitions of each topic.
func (d *data) lagByTopic() (lags []topicLag) {
	for i := range d.Groups {
		g := &d.Groups[i]
		for j := range g.Offsets { // the offsets of a topic follow each other
			o := &g.Offsets[j]
			if j == 0 || o.Topic != g.Offsets[j-1].Topic {
				lags = append(lags, topicLag{group: string(g.Group), topic: o.Topic})
			}
			l := &lags[len(lags)-1]
			l.committed += float64(max(o.Committed, 0))
			if o.Lag >= 0 {
				l.known = true
				l.records += float64(o.Lag)
				l.behind = max(l.behind, o.Behind.Seconds())
			}
		}
	}
	return lags
}
