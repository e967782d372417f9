package exposition

import "github.com/troupe-mq/troupe/wire"

// tierCounters are the counters of each topic, with Troupe's name and the variable part of Kafka's name.
var tierCounters = []struct {
	troupe, kafka, help string
	value               func(*wire.TierTraffic) int64
}{
	{
		"troupe_tier_upload_bytes_total", "remotecopybytes", "Bytes uploaded to the store of tiered topics.",
		func(t *wire.TierTraffic) int64 { return t.CopyBytes },
	},
	{
		"troupe_tier_uploads_total", "remotecopyrequests", "Uploads, including failed ones.",
		func(t *wire.TierTraffic) int64 { return t.CopyRequests },
	},
	{
		"troupe_tier_upload_errors_total", "remotecopyerrors", "Failed uploads.",
		func(t *wire.TierTraffic) int64 { return t.CopyErrors },
	},
	{
		"troupe_tier_download_bytes_total", "remotefetchbytes", "Bytes downloaded from the store of tiered topics.",
		func(t *wire.TierTraffic) int64 { return t.FetchBytes },
	},
	{
		"troupe_tier_downloads_total", "remotefetchrequests", "Downloads, including failed ones.",
		func(t *wire.TierTraffic) int64 { return t.FetchRequests },
	},
	{
		"troupe_tier_download_errors_total", "remotefetcherrors", "Failed downloads.",
		func(t *wire.TierTraffic) int64 { return t.FetchErrors },
	},
	{
		"troupe_tier_deletions_total", "remotedeleterequests", "Requests to delete objects, including failed ones.",
		func(t *wire.TierTraffic) int64 { return t.DeleteRequests },
	},
	{
		"troupe_tier_deletion_errors_total", "remotedeleteerrors", "Failed requests to delete objects.",
		func(t *wire.TierTraffic) int64 { return t.DeleteErrors },
	},
}

// tierGauges are the sizes of a tiered partition. Kafka has their sums by topic. A name is "" if a system lacks the metric.
var tierGauges = []struct {
	troupe, kafka, help string
	value               func(*wire.TierStatus) float64
}{
	{
		"troupe_tier_local_bytes", "", "Bytes of a tiered partition on the leader's disk.",
		func(s *wire.TierStatus) float64 { return float64(s.LocalBytes) },
	},
	{
		"troupe_tier_remote_bytes", "remotelogsizebytes", "Bytes of the records in the store.",
		func(s *wire.TierStatus) float64 { return float64(s.RemoteBytes) },
	},
	{
		"troupe_tier_remote_objects", "remotelogmetadatacount", "Objects with records in the store.",
		func(s *wire.TierStatus) float64 { return float64(s.Objects) },
	},
	{
		"troupe_tier_pending_bytes", "", "Bytes of the records that are not uploaded.",
		func(s *wire.TierStatus) float64 { return float64(s.PendingBytes) },
	},
	{
		"troupe_tier_upload_lag_bytes", "remotecopylagbytes", "Bytes of the records that should be uploaded by now.",
		func(s *wire.TierStatus) float64 { return float64(s.LagBytes) },
	},
	{
		"", "remotecopylagsegments", "Segments with records that should be uploaded by now.",
		func(s *wire.TierStatus) float64 { return float64(s.LagSegments) },
	},
	{
		"troupe_tier_upload_lag_seconds", "", "How long the oldest record that is due has waited for its upload, or 0.",
		func(s *wire.TierStatus) float64 { return s.Lag.Seconds() },
	},
	{
		"troupe_tier_upload_stalled", "", "1 if a fault stops the upload.",
		func(s *wire.TierStatus) float64 { return truth(s.Stalled()) },
	},
	{
		"troupe_tier_deletion_lag_bytes", "remotedeletelagbytes", "Bytes of the objects that wait for their deletion.",
		func(s *wire.TierStatus) float64 { return float64(s.GarbageBytes) },
	},
	{
		"", "remotedeletelagsegments", "Objects that wait for their deletion.",
		func(s *wire.TierStatus) float64 { return float64(s.GarbageObjects) },
	},
}

const queuedHelp = "Downloads that wait for their turn."

// tiered returns the indexes of the tiered partitions in Figures.Partitions.
func (d *data) tiered() (indexes []int) {
	for i := range d.Partitions {
		if d.Partitions[i].Tier != nil {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// tiers writes Troupe's metrics of tiered storage.
func (p *page) tiers(d *data) {
	tiered := d.tiered()
	for _, m := range tierGauges {
		p.each(len(tiered), m.troupe, gauge, m.help, func(i int) (string, float64, bool) {
			return d.ofLeader[tiered[i]], m.value(d.Partitions[tiered[i]].Tier), m.troupe != ""
		})
	}
	if d.Tiers == nil {
		return
	}
	for _, m := range tierCounters {
		p.tierCounter(d.Tiers.Topics, m.troupe, m.help, m.value)
	}
	p.one("troupe_tier_downloads_queued", queuedHelp, float64(d.Tiers.Queued))
	p.one("troupe_tier_cache_bytes", "Bytes of the downloaded records in memory.", float64(d.Tiers.CacheBytes))
}

// kafkaTiers writes Kafka's metrics of tiered storage.
func (p *page) kafkaTiers(d *data) {
	const prefix = "kafka_server_brokertopicmetrics_"
	var topics []string
	partitions := make(map[string][]*wire.TierStatus)
	for _, i := range d.tiered() {
		f := &d.Partitions[i]
		if partitions[f.Topic] == nil {
			topics = append(topics, f.Topic)
		}
		partitions[f.Topic] = append(partitions[f.Topic], f.Tier)
	}
	for _, m := range tierGauges {
		p.each(len(topics), prefix+m.kafka, gauge, m.help, func(i int) (_ string, sum float64, _ bool) {
			for _, s := range partitions[topics[i]] {
				sum += m.value(s)
			}
			return labels("topic", topics[i]), sum, m.kafka != ""
		})
	}
	if d.Tiers == nil {
		return
	}
	for _, m := range tierCounters {
		p.tierCounter(d.Tiers.Topics, prefix+m.kafka+"_total", m.help, m.value)
	}
	// The JMX domain of this metric is org.apache.kafka.storage.internals.log.
	p.one("org_apache_kafka_storage_internals_log_remotestoragethreadpool_remotelogreadertaskqueuesize", queuedHelp, float64(d.Tiers.Queued))
}

func (p *page) tierCounter(topics []wire.TierTraffic, name, help string, value func(*wire.TierTraffic) int64) {
	p.each(len(topics), name, counter, help, func(i int) (string, float64, bool) {
		return labels("topic", topics[i].Topic), float64(value(&topics[i])), true
	})
}
