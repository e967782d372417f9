package metadata

// versionCheckpointChanges is the first metadata version in which large checkpoints of log directories get files of changes. An older
// broker would ignore these files, and find outdated offsets after a crash.
const versionCheckpointChanges = 9

// AllowsCheckpointChanges reports whether no broker can go back to a version that ignores the changes of checkpoints.
func (img *Image) AllowsCheckpointChanges() bool {
	return img.metadataVersion() >= versionCheckpointChanges
}
