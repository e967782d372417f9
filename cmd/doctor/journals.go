package doctor

import (
	"fmt"
	"strings"

	"github.com/troupe-mq/troupe/cluster/explain"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

const (
	journalPrefix = "the journal in "
	showDiskLog   = "sudo dmesg --level=err,warn"
)

// JournalWarning returns the sentence in which a broker reports that it has started with a damaged journal. The strays are those of
// the same directory.
func JournalWarning(dir string, damage error, strays []wire.Stray) string {
	kept := ""
	for _, stray := range strays {
		if storage.IsDamagedJournal(stray.Path) {
			kept = `, and if records are missing, save them from the files journal.*.damaged with "troupe log rescue"`
		}
	}
	return fmt.Sprintf("%s%s was damaged at the start (%v), so its replicas may have lost their newest records: "+
		"check the disk%s; this warning ends when the broker restarts", journalPrefix, dir, damage, kept)
}

// findingOfJournal returns the finding for a JournalWarning. It returns false for any other warning.
func findingOfJournal(broker, warning string) (Finding, bool) {
	f := Finding{Subject: broker, Problem: warning, Mend: showDiskLog, Where: "shell on the machine of " + broker, Advice: true}
	return f, strings.HasPrefix(warning, journalPrefix)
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
