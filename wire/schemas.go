package wire

// SchemasTopic is the log of a schema registry. It is no internal topic, because a foreign registry may own it.
const SchemasTopic = "_schemas"

// RegistryRequest is a request of the schema registry's HTTP API, sent over a native connection. So a client needs neither the
// address of the registry nor a second login.
type RegistryRequest struct {
	Method string
	Target string // escaped path and query
	Body   []byte
}

// RegistryResponse answers a RegistryRequest.
type RegistryResponse struct {
	Status int32 // of HTTP
	Body   []byte
}

// SchemaText is a schema as a client sends it.
type SchemaText struct {
	Format     string // AVRO, PROTOBUF or JSON
	Text       string
	References []SchemaReference
}

// SchemaReference says which version of a subject a name in a schema means.
type SchemaReference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// SchemaAction is the kind of a ChangeSchemas.
type SchemaAction string

// The actions, with the fields of ChangeSchemas that they use besides Subject.
const (
	SchemaRegister      SchemaAction = "register"       // Schema, Normalize; in the mode IMPORT also ID and Version
	SchemaDeleteVersion SchemaAction = "delete-version" // Version, Permanent
	SchemaDeleteSubject SchemaAction = "delete-subject" // Permanent
	SchemaSetConfig     SchemaAction = "set-config"     // Level, Normalize, SetsNormalize, Validate, SetsValidate, Unset
	SchemaDeleteConfig  SchemaAction = "delete-config"
	SchemaSetMode       SchemaAction = "set-mode" // Mode, Force
	SchemaDeleteMode    SchemaAction = "delete-mode"

	SchemaFinishDeletions SchemaAction = "finish-deletions" // writes missing tombstones; has no subject
)

// ChangeSchemas asks the leader of SchemasTopic for a change of the registry.
type ChangeSchemas struct {
	Action      SchemaAction
	Subject     string // "" for the settings of all subjects
	Schema      SchemaText
	ID, Version int32  // 0 if the client names none; version -1 is the latest
	Level       string // of compatibility; "" keeps the level
	Mode        string

	Normalize, SetsNormalize bool
	Permanent, Force         bool

	// An older leader would ignore the following fields, so they need metadata version 9.
	Validate, SetsValidate bool     // the setting validateNewSchemas
	Unset                  []string // settings to remove, with their names in the log
}

// SchemasChanged answers ChangeSchemas.
type SchemasChanged struct {
	Code    int32 // of the registry's API if the change is refused, or 0
	Message string

	ID       int32   // of the registered schema
	GUID     string  // likewise
	Versions []int32 // the registered version, or the deleted ones
}

// ReadSchemas asks the leader of SchemasTopic for its committed records.
type ReadSchemas struct {
	Topic TopicID
	Epoch LeaderEpoch
	From  Offset
}

// SchemasRead answers ReadSchemas.
type SchemasRead struct {
	End     Offset // high watermark; all acknowledged changes are below it
	Batches []byte // may end within a batch; empty if no record lies between From and End
}
