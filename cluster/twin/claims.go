// Package twin has the rules by which two running clusters with one id notice each other through a store. Such twins
// come from copies of disks. Each would delete objects that the other needs.
//
// Each new controller commits a random token to the metadata, and puts a claim with that token into the store. It disputes
// every other token that it finds there, after the metadata log has confirmed that its own token is still valid.
//
//	original, token A           store           copy, token B
//	claims ------------------>  A    B  <------ claims
//	disputes B --------------> A-B  B-A <------ disputes A
//	finds B-A: alarm                            finds A-B: alarm
//
// A dispute of a valid token proves that two tokens were valid at the same time, which one metadata log never allows.
// Former controllers, late puts and metadata that has gone back leave only other claims, and disputes of invalid
// tokens. So the proof needs no clock, and no object is ever replaced.
//
//	claims.go  what the objects in a store mean
//	clock.go   how long a deletion waits for that proof
package twin

import (
	"fmt"
	"slices"
)

// Token identifies a cluster during the time of one controller. It is never 0.
type Token uint64

// Claim is an object in a store.
type Claim struct {
	By      Token
	Against Token // the disputed token, or 0
}

const nameFormat = "%016x-%016x"

// Name returns the last part of the object's key.
func (c Claim) Name() string { return fmt.Sprintf(nameFormat, c.By, c.Against) }

// ParseName is the inverse of Name. It returns false for an object that is no claim.
func ParseName(name string) (c Claim, ok bool) {
	_, err := fmt.Sscanf(name, nameFormat, &c.By, &c.Against)
	return c, err == nil && c.By != 0 && c.Name() == name
}

// Findings is what the claims in a store mean for the cluster with a certain token.
type Findings struct {
	Missing  []Claim // claims that the controller has to put
	Disputes []Claim // claims that prove a twin, if the token is still valid
	Others   []Claim // all listed claims but the cluster's plain one
}

// Examine compares the listed claims with a cluster's token.
func Examine(own Token, listed []Claim) (f Findings) {
	need := func(c Claim) {
		if !slices.Contains(f.Missing, c) && !slices.Contains(listed, c) {
			f.Missing = append(f.Missing, c)
		}
	}
	plain := Claim{By: own}
	need(plain)
	for _, c := range listed {
		if c != plain {
			f.Others = append(f.Others, c)
		}
		if c.By != own {
			need(Claim{By: own, Against: c.By})
		}
		if c.Against == own {
			f.Disputes = append(f.Disputes, c)
		}
	}
	return f
}

// Quiet reports whether a twin can see the cluster's claims, and none has disputed them.
func (f Findings) Quiet() bool { return len(f.Missing) == 0 && len(f.Disputes) == 0 }
