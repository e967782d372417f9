package main

import (
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/wire/amount"
)

// durationFlag adds a flag for a duration, such as 90s or 7d.
func durationFlag(set *pflag.FlagSet, to *time.Duration, name string, preset time.Duration, usage string) {
	*to = preset
	set.Var((*durationValue)(to), name, usage)
}

type durationValue time.Duration

func (v *durationValue) String() string { return time.Duration(*v).String() }
func (*durationValue) Type() string     { return "duration" }

func (v *durationValue) Set(text string) error {
	d, err := amount.Duration(text)
	*v = durationValue(d)
	return err
}

// throttleFlag adds --throttle, a number of bytes a second, such as 20MB.
func throttleFlag(set *pflag.FlagSet, to *int64, usage string) {
	set.Var((*sizeValue)(to), "throttle", usage)
}

type sizeValue int64

func (v *sizeValue) String() string { return strconv.FormatInt(int64(*v), 10) }
func (*sizeValue) Type() string     { return "size" }

func (v *sizeValue) Set(text string) error {
	n, err := amount.Bytes(text)
	*v = sizeValue(n)
	return err
}
