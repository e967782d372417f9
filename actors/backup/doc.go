// Package backup makes and restores backups. The metadata image says what is to be done, so a request only changes the metadata, and
// the work goes on when the controller changes. cluster/backup has the rules, and storage/archive the format.
//
//	request --> metadata log --image--> director (an actor; it works on the controller's broker)
//	                               |        |-- maker      takes a cut, has the records copied, puts the manifest
//	                               |        |      '--> each leader: Transactions.Halt, copier
//	                               |        |-- restorer   creates the topics, and waits for their leaders
//	                               |        '-- tidy       expires backups, and sweeps the store
//	                               '--> each replica of a restored partition --> filler
//
//	backups.go, requests.go   what the broker calls; request_restore.go checks a restore before it begins
//	director.go               the actor, and the schedule
//	maker.go, maker_*.go      one backup, from the controller's side
//	copier*.go, pacing.go     one broker's part of a backup
//	restorer.go, filler*.go   a restore, from the controller's side and from that of a replica
//	restore_notes.go          what the operator of a restore should know
//	hold.go                   ends the hold after a restore, and warns of full disks
//
// Only goroutines of their own wait for the store: no actor does, and no slot of System.Background.
package backup
