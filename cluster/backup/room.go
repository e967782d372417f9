package backup

// MayFill reports whether a cluster that serves clients may restore some more bytes to a disk. They must leave a tenth of the disk free,
// unless they are too few to matter. If the size of the disk is unknown, it is not positive.
func MayFill(bytes, size, free int64) bool {
	return size <= 0 || free-bytes >= size/10 || bytes <= free/100
}
