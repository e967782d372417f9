package wire

func browseSamples() map[string]Message {
	return map[string]Message{
		"browse": &Browse{
			Topic: TopicID{1}, Ranges: []BrowseRange{{Partition: 1, From: 5, Before: NoOffset}}, Backwards: true, Limit: 50, Cut: 1024,
			Keys: [][]byte{[]byte("a"), {0, 1}}, Text: []byte("b"), Header: []byte("c: d"),
		},
		"trend request": &TrendRequest{Topic: "orders", Group: "billing"},
		"trend":         &Trend{History: []Sample{{Interval: 7, Traffic: Traffic{1, 2, 3, 4}}}, Lags: []LagSample{{8, 1 << 33}}},
		"browsed": &Browsed{Partitions: []BrowsedPartition{
			{LogStartOffset: 1, HighWatermark: 9, LastStableOffset: 8, Bytes: 1 << 33, From: 2, Before: 7, Records: []BrowsedRecord{
				{
					Offset: 3, Timestamp: 1_790_000_000_123, State: RecordAborted, Codec: "zstd", Producer: 7, Key: []byte("k"), KeyBytes: 1, ValueBytes: -1,
					Headers: []BrowsedHeader{{Key: "h", Value: []byte("v")}, {Key: "n", Null: true}}, MoreHeaders: 2,
				},
			}},
			{Err: NotLeaderOrFollower, LogStartOffset: NoOffset, HighWatermark: NoOffset, LastStableOffset: NoOffset, From: NoOffset, Before: NoOffset},
		}},
	}
}
