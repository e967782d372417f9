package settings

import (
	"errors"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// The topic keys of schema validation. They have Confluent's names.
const (
	KeyValidateKeys   = "confluent.key.schema.validation"
	KeyValidateValues = "confluent.value.schema.validation"
	KeyKeySubjects    = "confluent.key.subject.name.strategy"
	KeyValueSubjects  = "confluent.value.subject.name.strategy"
)

// topicSchemaKeys have no defaults, so only a topic that sets them shows them. Tools that copy all settings of a topic would otherwise send
// them to Apache Kafka, which refuses them.
var topicSchemaKeys = []Key{
	{
		Name: KeyValidateKeys, Type: wire.TypeBoolean, Unset: true, Travels: IfEnforced, Since: 8,
		Doc: "Like confluent.value.schema.validation, for keys and the subject TOPIC-key.",
	},
	{
		Name: KeyValidateValues, Type: wire.TypeBoolean, Unset: true, Travels: IfEnforced, Since: 8,
		Doc: "With true, each produced value must be null, or have the id of a schema of the subject TOPIC-value. " +
			"The broker decompresses every batch for this, but does not compare the data with the schema. It needs the built-in schema registry.",
	},
	{
		Name: KeyKeySubjects, Type: wire.TypeString, Unset: true, validate: validateSubjectStrategy,
		Travels: OnlyChecked, Since: 8,
		Doc: "Like confluent.value.subject.name.strategy, for keys.",
	},
	{
		Name: KeyValueSubjects, Type: wire.TypeString, Unset: true, validate: validateSubjectStrategy,
		Travels: OnlyChecked, Since: 8,
		Doc: "How schema validation finds the subject of a value. Only io.confluent.kafka.serializers.subject.TopicNameStrategy is supported.",
	},
}

func validateSubjectStrategy(value string) error {
	if strings.TrimPrefix(value, "io.confluent.kafka.serializers.subject.") != "TopicNameStrategy" {
		return errors.New("only TopicNameStrategy is supported: register the schemas also under TOPIC-key or TOPIC-value, or leave validation off")
	}
	return nil
}
