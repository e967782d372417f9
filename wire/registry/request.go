package registry

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/schema/definition"
)

const (
	maxTargetBytes   = 8 << 10  // of path and query
	maxSettingsBytes = 16 << 10 // of JSON that is decoded to maps, which take many times its size
)

// request has the arguments of a call. Those that its path does not have are zero.
type request struct {
	subject string
	version int32 // may be catalog.Latest
	id      int32
	guid    *catalog.GUID
	query   url.Values
	body    []byte

	method, path string
}

func parseRequest(q *wire.RegistryRequest) (_ *route, r request, err error) {
	switch {
	case len(q.Body) > maxBodyBytes:
		return nil, r, errTooLarge
	case len(q.Target) > maxTargetBytes:
		return nil, r, catalog.Errorf(http.StatusRequestURITooLong, "path and query have more than %d bytes", maxTargetBytes)
	}
	path, query, _ := strings.Cut(q.Target, "?")
	r = request{method: q.Method, path: "/" + strings.Trim(path, "/"), body: q.Body}
	if r.query, err = url.ParseQuery(query); err != nil {
		return nil, r, catalog.Errorf(http.StatusBadRequest, "invalid query: %v", err)
	}
	segments := strings.Split(r.path[1:], "/")
	found, err := findRoute(q.Method, segments)
	if err != nil {
		return nil, r, err
	}
	for i, pattern := range strings.Split(found.path, "/") {
		err = cmp.Or(err, r.setArgument(pattern, segments[i]))
	}
	return found, r, cmp.Or(err, r.refuseUnsupportedQuery())
}

// unsupportedParameters ask for tags, or select by rules or associations. An answer that ignored them would be wrong.
var unsupportedParameters = []string{"findTags", "ruleType", "resourceType", "associationType", "lifecycle"}

func (r *request) refuseUnsupportedQuery() error {
	for _, name := range unsupportedParameters {
		if r.query.Get(name) != "" {
			return catalog.Errorf(catalog.NotPermitted, "this registry does not support the parameter %s", name)
		}
	}
	return nil
}

func (r *request) setArgument(pattern, segment string) (err error) {
	switch pattern {
	case "{subject}":
		if r.subject, err = url.PathUnescape(segment); err != nil {
			return catalog.Errorf(catalog.InvalidSubject, "invalid subject: %v", err)
		}
	case "{version}", "{latest}":
		r.version, err = parseVersion(segment)
	case "{id}":
		id, err := strconv.ParseInt(segment, 10, 32)
		if err != nil {
			return catalog.Errorf(catalog.SchemaNotFound, "%.50q is no id of a schema", segment)
		}
		r.id = int32(id)
	case "{guid}":
		guid, err := hex.DecodeString(strings.ReplaceAll(segment, "-", ""))
		if err != nil || len(guid) != len(catalog.GUID{}) {
			return catalog.Errorf(catalog.SchemaNotFound, "%.50q is no GUID of a schema", segment)
		}
		r.guid = (*catalog.GUID)(guid)
	}
	return err
}

func parseVersion(text string) (int32, error) {
	if isLatest(text) {
		return catalog.Latest, nil
	}
	number, err := strconv.ParseInt(text, 10, 32)
	if err != nil || number <= 0 {
		return 0, catalog.Errorf(catalog.InvalidVersion, "%.50q is no version: write a number from 1, or latest", text)
	}
	return int32(number), nil
}

// String describes the request for the audit log.
func (r *request) String() string {
	text := r.method + " " + r.path
	for _, name := range []string{"permanent", "force"} {
		if r.flag(name) {
			text += " " + name + "=true"
		}
	}
	return text
}

// flag returns a parameter of the query. Python's client writes True and False.
func (r *request) flag(name string) bool { return strings.EqualFold(r.query.Get(name), "true") }

// number returns a parameter of the query, or -1 if it is missing.
func (r *request) number(name string) (int, error) {
	n, err := strconv.Atoi(cmp.Or(r.query.Get(name), "-1"))
	if err != nil {
		return 0, catalog.Errorf(http.StatusBadRequest, "the parameter %s must be a whole number", name)
	}
	return n, nil
}

// selects reports whether the query asks for subjects or versions that are in the given state.
func (r *request) selects(deleted bool) bool {
	if r.flag("deletedOnly") {
		return deleted
	}
	return !deleted || r.flag("deleted") || r.flag("deletedAsNegative")
}

func (r *request) decode(body any) error {
	if err := json.Unmarshal(r.body, body); err != nil {
		return catalog.Errorf(http.StatusBadRequest, "the body is not the JSON object that this call needs: %.300v", err)
	}
	return nil
}

// offer is the schema in a request, with the id and the version that the client wants, or 0.
type offer struct {
	wire.SchemaText

	id, version    int32 // the version may be catalog.Latest
	propagatesTags bool
}

func (r *request) offer() (o offer, _ error) {
	var body struct {
		Schema, SchemaType  string
		ID, Version         int32
		PropagateSchemaTags bool
		// The array limits the memory, since the decoder skips further elements. The catalog refuses a full array.
		References [definition.MaxReferences + 1]*wire.SchemaReference

		Metadata, RuleSet, SchemaTagsToAdd, SchemaTagsToRemove json.RawMessage
	}
	if err := r.decode(&body); err != nil {
		return o, err
	}
	o.Format, o.Text = strings.ToUpper(cmp.Or(body.SchemaType, definition.Avro)), body.Schema
	o.id = max(body.ID, 0)
	o.version = max(body.Version, catalog.Latest)
	o.propagatesTags = body.PropagateSchemaTags
	if o.Text == "" {
		return o, catalog.Errorf(catalog.InvalidSchema, `the body needs the field "schema", with the schema as a string`)
	}
	for _, reference := range body.References {
		if reference == nil {
			continue
		}
		if len(reference.Subject) > maxTargetBytes {
			return o, catalog.CheckSubject(reference.Subject)
		}
		o.References = append(o.References, *reference)
	}
	if slices.Contains(body.References[:len(o.References)], nil) {
		return o, catalog.Errorf(catalog.InvalidSchema, "a reference is null")
	}
	return o, refuseUnsupported(catalog.InvalidSchema, map[string]json.RawMessage{
		"metadata": body.Metadata, "ruleSet": body.RuleSet, "schemaTagsToAdd": body.SchemaTagsToAdd, "schemaTagsToRemove": body.SchemaTagsToRemove,
	})
}

// decodeSettings is like decode, but refuses values in other fields than the supported ones.
func (r *request) decodeSettings(body any, code catalog.Code, supported ...string) error {
	if len(r.body) > maxSettingsBytes {
		return catalog.Errorf(catalog.TooLarge, "the settings have more than %d bytes", maxSettingsBytes)
	}
	var others map[string]json.RawMessage
	if err := cmp.Or(r.decode(&others), r.decode(body)); err != nil {
		return err
	}
	for _, name := range supported {
		delete(others, name)
	}
	if err := refuseUnsupported(code, others); err != nil {
		return catalog.Errorf(code, "%v; the call takes %s", err, strings.Join(supported, ", "))
	}
	return nil
}

// refuseUnsupported returns an error if a field is not empty. If the registry dropped a rule, a producer could stop encrypting a field.
func refuseUnsupported(code catalog.Code, fields map[string]json.RawMessage) error {
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		var value any
		if text := fields[name]; len(text) > maxSettingsBytes || text != nil && (json.Unmarshal(text, &value) != nil || !isEmpty(value)) {
			return catalog.Errorf(code, "this registry does not support the field %.50q", name)
		}
	}
	return nil
}

// isEmpty reports whether a JSON value is one that clients send for a field without a value.
func isEmpty(value any) bool {
	switch value := value.(type) {
	case map[string]any:
		for _, inner := range value {
			if !isEmpty(inner) {
				return false
			}
		}
		return true
	case []any:
		return len(value) == 0
	case bool:
		return !value
	}
	return value == nil || value == ""
}
