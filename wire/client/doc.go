// Package client is the Go client of Troupe. It produces and consumes records, and administers topics, groups, transactions and the cluster. A
// program needs one Client, which creates everything else:
//
//	c, err := client.New("127.0.0.1:9092")
//	if err != nil { ... }
//	defer c.Close()
//
//	p, err := c.NewProducer()
//	err = p.Produce(ctx, client.Record{Topic: "clicks", Value: v}, func(r client.Record, err error) { ... })
//	err = p.Flush(ctx)
//
//	r, err := c.NewConsumer(client.Topics("clicks"))
//	records, err := r.Poll(ctx)
//
//	g, err := c.NewGroupConsumer("billing", client.Topics("clicks")) // shares the partitions with the group's other members
//	records, err := g.Poll(ctx)
//
//	q, err := c.NewQueueConsumer("workers", client.Topics("jobs")) // each record goes to one member; after a failure it is delivered again
//	err = q.Run(ctx, func(ctx context.Context, d client.Delivery) error { ... })
//
//	t, err := c.NewTransactionalProducer("billing-1") // consumers see all records of a transaction, or none
//	err = t.Transact(ctx, func(t *client.Transaction) error { return t.Produce(ctx, debit, credit) })
//
// With the default configuration, no record is written twice, and the records of a partition are written in the order of the calls to
// Produce. A record is acknowledged when every in-sync replica has it: on disk, unless the topic has durability=replicated. The client
// handles lost connections and new leaders by itself; the program only notices a delay. If a record cannot be delivered within
// ProducerConfig.DeliveryTimeout, its callback gets the error. Config.OnRetry reports the failures after which the client retries.
//
// The memory for records is limited. If the buffer of a producer is full, Produce blocks until there is room or its context ends. A
// consumer reads ahead at most ConsumerConfig.MaxBufferedBytes.
//
//	client.go                Client: configuration, connections by address, start and end
//	metadata.go              the cluster's metadata and its refreshes
//	ask.go                   requests to any broker, and requests to the leader of a partition
//	conn.go, conn_watch.go   one connection with many open requests; detection of dead brokers
//	login.go                 TLS, and authentication with a password or an OAuth token
//	callbacks.go             calls callbacks in order, and detects when a callback calls the client
//
//	producer.go              Producer; its options are in options.go
//	record.go                Record; partitioner.go chooses its partition
//	producer_batch.go        one batch; producer_outstanding.go counts the records whose callbacks have not returned
//	producer_partition.go    batches and sequence numbers of one partition
//	producer_answers.go      acknowledgements, retries and expiry of batches
//	producer_alarms.go       wakes a partition at three times: the end of a linger time, the expiry of a batch, and the end of the pause after a failure
//
//	consumer.go              Consumer; its options are in consumer_options.go
//	consumer_partition.go    reads ahead in one partition; chunk.go parses the fetched batches
//	consumer_assigned.go     adds and removes the partitions of a GroupConsumer
//
//	group_consumer.go        GroupConsumer, a member of a consumer group; its options are in group_options.go
//	group_member.go          heartbeats
//	group_assignment.go      partitions that the member gets and gives back
//	group_commit.go          committed offsets
//	group_coordinator.go     requests to the coordinators of groups and of transactional ids
//
//	queue_consumer.go        QueueConsumer, a member of a share group, and its options
//	queue_run.go             workers, acknowledgements and the end of a run; queue_requests.go has its requests
//
//	transaction_producer.go  TransactionalProducer: its producer id and epoch, and requests to the coordinator
//	transaction.go           Transaction, from its first record until its outcome is known
//	transaction_group.go     commits offsets in a transaction; after an abort, makes consumers return the same records again
//
//	fetch.go, offsets.go     single fetches and offset queries
//	schema_registry.go       HTTP transport to the built-in schema registry
//	admin*.go                topics, configurations, brokers, groups, share groups, transactions, users, ACLs, quotas,
//	                         backups, mirrors, connected clients, actors, gossip keys, and explanations of problems
//
// Errors of brokers wrap a Kafka error code: use errors.Is(err, client.ErrUnknownTopic) and the other errors in errors.go. Every goroutine
// belongs to a Client, Producer or Consumer, whose Close waits for the goroutine. Callbacks may call the client. But some methods have to
// wait for the end of a callback. If this callback calls such a method, the method returns ErrInCallback.
package client
