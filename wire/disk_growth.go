package wire

import "time"

// DiskGrowth says by how much the used space of a volume has grown recently.
type DiskGrowth struct {
	Bytes  int64         // negative if the used space has shrunk
	During time.Duration // time in which the space has grown: up to one hour; 0 if unknown
}

const (
	// minGrowthTime is the shortest history from which FullIn makes a forecast. In a shorter history, one new segment would
	// distort the forecast.
	minGrowthTime = 10 * time.Minute
	// maxForecast is the longest time for which FullIn makes a forecast.
	maxForecast = 365 * 24 * time.Hour
)

// FullIn returns the time until the volume is full, if its used space continues to grow at the same rate. It returns false if
// the free space is unknown, the history is too short, or the used space does not grow. It also returns false if the volume
// would become full only after more than a year.
func (d *Disk) FullIn() (time.Duration, bool) {
	if d.Free < 0 || d.Growth.Bytes <= 0 || d.Growth.During < minGrowthTime {
		return 0, false
	}
	left := float64(d.Growth.During) * (float64(d.Free) / float64(d.Growth.Bytes))
	return time.Duration(min(left, float64(maxForecast))), left <= float64(maxForecast)
}
