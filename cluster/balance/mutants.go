package balance

// Mutant names a deliberate bug that a simulation must find.
type Mutant string

// The mutants of a Planner.
const (
	OneLimit          Mutant = "one-limit"           // the goal Shares begins at the limit at which it ends
	RacksIgnoreRoom   Mutant = "racks-ignore-room"   // the goal Racks moves replicas to disks without room
	SharesIgnoreRacks Mutant = "shares-ignore-racks" // the goal Shares moves replicas into racks that have one already
)

// Mutate enables a mutant. Brokers never call it.
func (p *Planner) Mutate(m Mutant) { p.mutant = m }
