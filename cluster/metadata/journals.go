package metadata

// versionJournals is the first metadata version in which log directories get a journal. An older broker would not replay it.
const versionJournals = 8

// AllowsJournals reports whether no broker can go back to a version that lacks the journal.
func (img *Image) AllowsJournals() bool { return img.metadataVersion() >= versionJournals }
