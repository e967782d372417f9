package console

import (
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
)

// This file says in plain words what ACLs and limits allow.

// right is an operation on a type of resource. ACLs can allow or deny it.
type right struct {
	On        wire.ResourceType
	Operation wire.Operation
	Verb      string // text before the name of the resource, such as "write to"; for the cluster, the whole text
}

// rightWords has all rights that the forms offer, the most common ones first.
var rightWords = []right{
	{wire.ResourceTopic, wire.OperationRead, "read"},
	{wire.ResourceTopic, wire.OperationWrite, "write to"},
	{wire.ResourceTopic, wire.OperationAll, "do everything with"},
	{wire.ResourceTopic, wire.OperationDescribe, "see"},
	{wire.ResourceTopic, wire.OperationCreate, "create"},
	{wire.ResourceTopic, wire.OperationDelete, "delete"},
	{wire.ResourceTopic, wire.OperationAlter, "add partitions to"},
	{wire.ResourceTopic, wire.OperationDescribeConfigs, "see the configuration of"},
	{wire.ResourceTopic, wire.OperationAlterConfigs, "change the configuration of"},
	{wire.ResourceGroup, wire.OperationRead, "consume with"},
	{wire.ResourceGroup, wire.OperationAll, "do everything with"},
	{wire.ResourceGroup, wire.OperationDescribe, "see"},
	{wire.ResourceGroup, wire.OperationDelete, "delete"},
	{wire.ResourceGroup, wire.OperationDescribeConfigs, "see the configuration of"},
	{wire.ResourceGroup, wire.OperationAlterConfigs, "change the configuration of"},
	{wire.ResourceTransactionalID, wire.OperationWrite, "run transactions with"},
	{wire.ResourceTransactionalID, wire.OperationAll, "do everything with"},
	{wire.ResourceTransactionalID, wire.OperationDescribe, "see"},
	{wire.ResourceTransactionalID, wire.OperationTwoPhaseCommit, "use two-phase commit with"},
	{wire.ResourceCluster, wire.OperationDescribe, "see the cluster, its users and permissions"},
	{wire.ResourceCluster, wire.OperationAlter, "change the cluster, its users and permissions"},
	{wire.ResourceCluster, wire.OperationAll, "do everything with the cluster"},
	{wire.ResourceCluster, wire.OperationCreate, "create topics with any name"},
	{wire.ResourceCluster, wire.OperationDescribeConfigs, "see limits, and the configuration of brokers"},
	{wire.ResourceCluster, wire.OperationAlterConfigs, "change limits, and the configuration of brokers"},
	{wire.ResourceCluster, wire.OperationIdempotentWrite, "use idempotent producers"},
	{wire.ResourceCluster, wire.OperationClusterAction, "act as a broker"},
}

// Key returns the text that stands for the right in the fields of forms, such as "write topic".
func (r right) Key() string { return r.Operation.Word() + " " + r.On.String() }

// Label describes the right in a list, as in "write to the topic".
func (r right) Label() string {
	if r.On == wire.ResourceCluster {
		return r.Verb
	}
	return r.Verb + " the " + r.On.String()
}

// parseRight returns the right that a form names by its key.
func parseRight(key string) (right, error) {
	if at := slices.IndexFunc(rightWords, func(r right) bool { return r.Key() == key }); at >= 0 {
		return rightWords[at], nil
	}
	return right{}, wire.Errorf(wire.InvalidRequest, "there is no permission %.50q: choose one from the list", key)
}

// permission says what one or several ACLs allow or deny. The ACLs differ only in their operations.
type permission struct {
	Denied bool
	Does   string // allowed or denied operations, such as "read and write to the topic"
	Name   string // name of the resource, or the beginning of its name; "" for all resources and for the cluster
	Host   string // "" for all hosts
	ACL    wire.ACL
}

// permissionsOf describes ACLs in words. If merge is true, ACLs that differ only in their operations become a single permission.
func permissionsOf(acls []wire.ACL, merge bool) (all []permission) {
	var verbs [][]string
	for _, acl := range acls {
		verb := "carry out " + acl.Operation.String() + " on"
		if at := slices.IndexFunc(rightWords, func(r right) bool { return r.On == acl.Resource && r.Operation == acl.Operation }); at >= 0 {
			verb = rightWords[at].Verb
		}
		same := slices.IndexFunc(all, func(p permission) bool {
			other := acl
			other.Operation = p.ACL.Operation
			return p.ACL == other
		})
		if merge && same >= 0 {
			verbs[same] = append(verbs[same], verb)
			continue
		}
		all, verbs = append(all, newPermission(acl)), append(verbs, []string{verb})
	}
	for i := range all {
		all[i].Does = strings.TrimSpace(listed(verbs[i]) + " " + all[i].Does)
	}
	return all
}

// newPermission describes the resource and the host of an ACL. The caller adds the operation to permission.Does.
func newPermission(acl wire.ACL) permission {
	p := permission{Denied: acl.Permission == wire.PermissionDeny, Name: acl.Name, Host: acl.Host, ACL: acl}
	switch kind := acl.Resource.String(); {
	case acl.Resource == wire.ResourceCluster:
		p.Name = ""
	case acl.Pattern == wire.PatternPrefixed:
		p.Does = kind + "s that begin with"
	case acl.Name == "*":
		p.Does, p.Name = "all "+kind+"s", ""
	default:
		p.Does = "the " + kind
	}
	if p.Host == "*" {
		p.Host = ""
	}
	return p
}

// listed joins words as in "read, write to and delete".
func listed(words []string) string {
	last := len(words) - 1
	if last < 1 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}

// userName returns the words for a user in a sentence, such as "everybody" for *.
func userName(user string) string {
	switch wire.UserPrincipal(user) {
	case wire.UserPrincipal("*"):
		return "everybody"
	case wire.Anonymous:
		return "clients without a login"
	}
	return user
}

// limitWord describes a quota of Kafka in words. The pages can show the quota in a larger unit than Kafka: MiB instead of bytes.
type limitWord struct {
	Key   wire.QuotaKey
	Verb  string  // text before the value
	Unit  string  // text after the value
	Size  float64 // factor from Unit to Kafka's unit, such as 1048576 from MiB to bytes
	Label string  // text in the form that sets a limit, after the field for the value
}

var limitWords = []limitWord{
	{wire.ProducerByteRate, "produce", "MiB per second", 1 << 20, "MiB per second that they produce"},
	{wire.ConsumerByteRate, "consume", "MiB per second", 1 << 20, "MiB per second that they consume"},
	{wire.RequestPercentage, "use", "percent of a core", 1, "percent of a core for their requests"},
	{wire.ControllerMutationRate, "create or delete", "partitions per second", 1, "partitions per second that they create or delete"},
	{wire.ConnectionCreationRate, "open", "connections per second", 1, "connections per second that they open"},
}

// parse returns the value of a quota in Kafka's unit. The text is a number in the unit limitWord.Unit. For a quota in bytes, the text
// can also have a unit of its own, such as 512 KB or 10 MB/s.
func (w *limitWord) parse(text string) (float64, error) {
	value, err := strconv.ParseFloat(text, 64)
	if err == nil {
		return value * w.Size, nil
	}
	examples := "10 or 0.5"
	if w.Size > 1 {
		bytes, err := amount.Bytes(strings.TrimSuffix(text, "/s"))
		if err == nil {
			return float64(bytes), nil
		}
		examples = "10, 0.5 or 512 KB"
	}
	return 0, wire.Errorf(wire.InvalidRequest, "%.50q is not a number of %s: write one such as %s", text, w.Unit, examples)
}

// clientsWithLimit describes the clients that a quota applies to, as in "user alice, every other client id".
func clientsWithLimit(entity wire.QuotaEntity) string {
	words := map[wire.QuotaEntityType][2]string{
		wire.QuotaUser:     {"user ", "every other user"},
		wire.QuotaClientID: {"client id ", "every other client id"},
		wire.QuotaIP:       {"address ", "every other address"},
	}
	var parts []string
	for _, part := range slices.Backward(entity) { // in reverse order, so that the user comes before the client id
		if part.Default {
			parts = append(parts, words[part.Type][1])
		} else {
			parts = append(parts, words[part.Type][0]+part.Name)
		}
	}
	return strings.Join(parts, ", ")
}

// rightChoice is the list from which users choose a right in a form.
type rightChoice struct {
	Rights []right
	Chosen string // key of the right that is selected at first, or ""
}
