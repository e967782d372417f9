// Package system has what all actors of one broker share: the actor runtime, the connections to the actors of other
// brokers, the clock, the logger and the cluster's metadata. It knows nothing of partitions, groups or commands.
//
//	System.Spawn, Send         actors of this broker, by PID or by name; mailbox.go has their mailboxes, dispatcher.go runs them
//	Remotes, Peers             actors of other brokers, and the links (connections) that carry messages to them
//	Forwards                   requests that this broker forwards to other brokers, and handlers of those that it receives
//	Actors                     all actors, with their mailboxes and failures
//	Image                      the metadata as this broker sees it; the broker actor replaces it after each change
//	Ending, Await              replies of actors, which may end before they reply
//	Alarm                      messages at the next deadline of an actor
//	Go, Background, Fail       work outside of actors, and fatal errors of the broker
//
// Rules for all actors:
//
//   - An actor needs no lock for its own state, since it handles one message at a time. It has no go statements, and never
//     waits. Blocking work runs in Background, and sends the actor a message when it is done.
//   - A panic stops the actor and its children. The watcher of the stopped actor then starts a new actor. An actor that no other
//     actor watches is started with SpawnVital: if such an actor panics, the broker fails.
//   - When an actor ends, the messages in its mailbox are lost. So the sender of a request keeps the function that
//     completes the request, and calls that function with an error if the actor ends first. The sender learns of the
//     end by Watch, or from an Ending.
//   - The address of an actor names one incarnation of its broker. So a message for an earlier incarnation reaches no actor.
//
// Importing this package sets SHARD_COUNT of github.com/orcaman/concurrent-map (v1) to 1, for the whole program. That
// makes the runtime start much faster.
//
// Start with system.go.
package system
