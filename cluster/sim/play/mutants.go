package play

// Mutant names a deliberate bug, which disables one rule of Troupe. The simulator changes the input or the effects of the
// rules, so the rules have no code for mutants.
type Mutant string

// None disables no rule.
const None Mutant = "none"

// Mutants has all mutants of a simulator.
type Mutants[Profile any] []Description[Profile]

// Description describes a mutant. A Profile is the random choice of a cluster and its faults for one seed.
type Description[Profile any] struct {
	Name Mutant
	Does string // what goes wrong without the rule
	// Focus enables the faults that make the effect of the mutant visible, and disables the faults that hide it. It is nil
	// if the effect is visible with every profile.
	Focus func(p *Profile)
}

// Focus changes a profile so that the effect of a mutant becomes visible.
func (all Mutants[Profile]) Focus(m Mutant, p *Profile) {
	for _, d := range all {
		if d.Name == m && d.Focus != nil {
			d.Focus(p)
		}
	}
}
