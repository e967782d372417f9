// Package registry serves the HTTP API of Confluent's schema registry. The rules are in cluster/catalog.
//
//	HTTP port -- Server: host, login --+
//	native connection -----------------+--> Handler: route, permissions, JSON --> Backend
//	console ---------------------------+
//
//	handler.go      the way of a request
//	routes.go       all calls
//	request.go      paths, queries and bodies
//	permissions.go  which versions a client may read
//	schemas.go      calls by id and GUID
//	subjects.go     calls by subject
//	settings.go     calls for levels, modes and the owner of the topic
//	metadata.go     calls about the registry itself
//	answers.go      schemas and lists in JSON
//	server.go       the port
//	login.go        users at the port
//
// Invariants:
//   - Each error has Confluent's JSON body, since clients fail on any other.
//   - A forbidden subject gets the same answer whether or not it exists, and lists leave it out.
//   - A request with settings or rules that the registry would ignore is refused.
//   - Neither slow clients nor changes that wait for a leader delay the lookup of an id.
package registry
