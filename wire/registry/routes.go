package registry

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire/schema/definition"
)

// A lane limits how many requests of one kind run at the same time. Further requests wait, but only for those of their lane.
type lane int

const (
	known    lane = iota // reads that work without a leader
	current              // reads that wait for the leader
	listing              // reads of all subjects
	matching             // lookups, which hold a parsed schema
	deciding             // changes and checks, which hold a parsed schema and wait for the leader
)

var laneWidths = [...]int64{known: 256, current: 64, listing: 2, matching: 32, deciding: 16}

// route is one call of the API. Its function checks the permissions, and returns the answer for encode.
type route struct {
	method, path string
	lane         lane
	serve        func(*call, context.Context) (any, error)
}

var routes = []route{
	{"GET", "", known, constant(struct{}{})},
	{"GET", "contexts", known, (*call).listContexts},
	{"GET", "schemas/types", known, constant([]string{definition.JSON, definition.Protobuf, definition.Avro})},
	{"GET", "v1/metadata/id", known, (*call).showClusterID},
	{"GET", "v1/metadata/version", known, (*call).showBuild},

	{"GET", "schemas", listing, (*call).listSchemas},
	{"GET", "schemas/ids/{id}", known, bySchema((*call).showSchema)},
	{"GET", "schemas/ids/{id}/schema", known, bySchema((*call).showText)},
	{"GET", "schemas/ids/{id}/subjects", current, (*call).subjectsOfID},
	{"GET", "schemas/ids/{id}/versions", current, (*call).versionsOfID},
	{"GET", "schemas/guids/{guid}", known, bySchema((*call).showSchema)},
	{"GET", "schemas/guids/{guid}/ids", current, (*call).idsOfGUID},

	{"GET", "subjects", listing, (*call).listSubjects},
	{"POST", "subjects/{subject}", matching, (*call).lookUp},
	{"DELETE", "subjects/{subject}", deciding, (*call).deleteSubject},
	{"GET", "subjects/{subject}/versions", current, (*call).listVersions},
	{"POST", "subjects/{subject}/versions", deciding, (*call).register},
	{"GET", "subjects/{subject}/versions/{latest}", current, byCurrentVersion((*call).showVersion)},
	{"GET", "subjects/{subject}/versions/{latest}/schema", current, byCurrentVersion((*call).showText)},
	{"GET", "subjects/{subject}/versions/{version}", known, byKnownVersion((*call).showVersion)},
	{"GET", "subjects/{subject}/versions/{version}/schema", known, byKnownVersion((*call).showText)},
	{"GET", "subjects/{subject}/versions/{version}/referencedby", current, byCurrentVersion((*call).showReferrers)},
	{"DELETE", "subjects/{subject}/versions/{version}", deciding, (*call).deleteVersion},
	{"POST", "compatibility/subjects/{subject}/versions", deciding, (*call).checkCompatibility},
	{"POST", "compatibility/subjects/{subject}/versions/{version}", deciding, (*call).checkCompatibility},

	{"GET", "config", current, (*call).getConfig},
	{"PUT", "config", deciding, (*call).setConfig},
	{"DELETE", "config", deciding, (*call).deleteConfig},
	{"GET", "config/{subject}", current, (*call).getConfig},
	{"PUT", "config/{subject}", deciding, (*call).setConfig},
	{"DELETE", "config/{subject}", deciding, (*call).deleteConfig},
	{"GET", "mode", current, (*call).getMode},
	{"PUT", "mode", deciding, (*call).setMode},
	{"DELETE", "mode", deciding, (*call).deleteMode},
	{"GET", "mode/{subject}", current, (*call).getMode},
	{"PUT", "mode/{subject}", deciding, (*call).setMode},
	{"DELETE", "mode/{subject}", deciding, (*call).deleteMode},

	{"GET", "troupe/status", listing, (*call).status},
	{"POST", "troupe/take-over", deciding, (*call).takeOver},
	{"POST", "troupe/release", deciding, (*call).release},
}

const defaultContext = "."

func constant(answer any) func(*call, context.Context) (any, error) {
	return func(*call, context.Context) (any, error) { return answer, nil }
}

// findRoute returns the first route for the segments of a path. http.ServeMux does not fit: it answers with redirects and plain texts.
func findRoute(method string, segments []string) (*route, error) {
	code := catalog.Code(http.StatusNotFound)
	for i := range routes {
		if r := &routes[i]; slices.EqualFunc(strings.Split(r.path, "/"), segments, matches) {
			if r.method == method || r.method == http.MethodGet && method == http.MethodHead {
				return r, nil
			}
			code = http.StatusMethodNotAllowed
		}
	}
	return nil, catalog.Errorf(code, "this registry does not have the call %.20s /%.300s", method, strings.Join(segments, "/"))
}

func matches(pattern, segment string) bool {
	if pattern == "{latest}" {
		return isLatest(segment)
	}
	return pattern == segment || strings.HasPrefix(pattern, "{") && segment != ""
}

func isLatest(version string) bool { return strings.EqualFold(version, "latest") || version == "-1" }
