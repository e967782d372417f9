package wire

import "time"

func explainSamples() map[string]Message {
	tier := &TierStatus{
		Start: 1, End: 3, LocalStart: 2, RemoteBytes: 1 << 40, Objects: 4, LocalBytes: 5, PendingBytes: 6, LagBytes: 7, LagSegments: 8,
		Lag: time.Minute, GarbageBytes: 9, GarbageObjects: 10, Stall: TierStore, Problem: "full", FetchProblem: "missing",
	}
	return map[string]Message{
		"explain request": &ExplainRequest{Group: "billing", Topic: "orders", Partition: 3},
		"replica query":   &ReplicaQuery{Topic: TopicID{1}, Partition: 3},
		"replica state": &ReplicaState{
			Broker: 2, End: 1 << 40, Directory: "/data", Disk: DiskOffline, Problem: KafkaStorageError, Sync: time.Second,
			Unlinked: []BrokerID{3}, Congested: []BrokerID{4},
		},
		"tiered replica":     &ReplicaState{Tier: tier},
		"tiered append time": &AppendTime{Leader: NoHint, Tier: tier},
		"tiered browse":      &BrowsedPartition{Tier: tier},
		"tiered topic":       &TopicReport{Tier: &TierTotals{RemoteBytes: 1 << 40, Lag: time.Minute, Stalled: 2}},
		"step of a probe":    &ProbeStore{Test: 1 << 63, Step: ProbeList, Patient: true},
		"diagnosis": &Diagnosis{
			State: StateWarning, Summary: "It is behind.", More: 2,
			Findings: []Finding{{Chain: []string{"Records wait.", "The client hangs."}, Advice: "Restart it.", Command: "troupe group describe billing", Topic: "orders", Partition: 3}},
			Outlooks: []Outlook{{Topic: "orders", Partition: 3, Broker: 1, Leader: 2, State: StateFine, Text: "Broker 2 leads."}},
		},
	}
}
