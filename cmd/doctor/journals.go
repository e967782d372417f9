package doctor

import (
	"fmt"

	"github.com/troupe-mq/troupe/cluster/explain"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

const showDiskLog = "sudo dmesg --level=err,warn"

// JournalWarning returns the warning in which a broker reports that it has started with a damaged journal. The strays are those of
// the same directory.
func JournalWarning(dir string, damage error, strays []wire.Stray) wire.Concern {
	kept := ""
	for _, stray := range strays {
		if storage.IsDamagedJournal(stray.Path) {
			kept = `, and if records are missing, save them from the files journal.*.damaged with "troupe log rescue"`
		}
	}
	problem := fmt.Sprintf("the journal in %s was damaged at the start (%v), so its replicas may have lost their newest records: "+
		"check the disk%s; this warning ends when the broker restarts", dir, damage, kept)
	return wire.NewConcern(wire.ConcernJournalDamaged, problem)
}

// ReplayWarning returns the warning in which a broker reports that the replay of a journal waits for space.
func ReplayWarning(dir string) wire.Concern {
	c := wire.NewConcern(wire.ConcernReplayWaits, "the disk of "+dir+" is too full to replay its journal, so some replicas there are offline")
	c.Subject = dir
	c.Advice = "delete topics or other files, but not the journal; the broker then restarts by itself"
	return c
}

// damagedJournal returns the finding for a journal that no broker has replayed yet.
func damagedJournal(d *Disk) Finding {
	return Finding{
		Problem: fmt.Sprintf("the journal cannot be replayed completely (%v), so the replicas here may lack their newest records: "+
			"if the directory is a copy, copy it again from the stopped broker; otherwise check the disk, and start the broker", d.Journal),
		Mend: "troupe log verify " + explain.ShellWord(d.Path),
	}
}

// keptJournal returns the finding for the file of a damaged journal.
func keptJournal(path, size string) Finding {
	return Finding{
		Subject: path,
		Problem: "the broker has set this damaged journal of " + size + " aside, and never deletes it: " +
			"once the cluster is healthy, save the missing records, and then remove it",
		Mend: "troupe log rescue " + explain.ShellWord(path) + " rescued", Advice: true,
	}
}
