package backup

// MayFill reports whether a cluster that serves clients may restore some more bytes to a disk. They must leave a tenth of the disk free,
// unless they are too few to matter. If the size of the disk is unknown, it is not positive.
func MayFill(bytes, size, free int64) bool {
	return size <= 0 || free-bytes >= size/10 || bytes <= free/100
}

// Passage returns how many bytes a restored log collects before it uploads them, given its share of the free space. A
// log can have two passages for a moment, and other topics need room too.
func Passage(largest, size, share int64) int64 {
	if size <= 0 {
		return largest
	}
	return max(1, min(largest, share/4))
}

// HoldMayFill reports whether a disk with held topics needs a warning: less than a quarter of the space for appends is left.
func HoldMayFill(size, free, reserve int64) bool { return size > 0 && free-reserve < (size-reserve)/4 }
