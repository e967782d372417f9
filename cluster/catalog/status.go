package catalog

// Status describes the registry of a cluster to an operator.
type Status struct {
	Owned    bool     `json:"owned"`               // whether the built-in registry owns _schemas
	ReadOnly string   `json:"read_only,omitempty"` // why it refuses changes
	Subjects int      `json:"subjects"`
	Schemas  int      `json:"schemas"`
	Problems []string `json:"problems,omitempty"` // see Catalog.Problems
}
