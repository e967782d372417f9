// Package certs turns the ssl.* settings of Kafka into TLS configurations, finds the user of a client's certificate, and creates certificates.
//
//	settings.go    settings -> Config, without reading files
//	source.go      Config -> Source, which has the present certificates
//	conn.go        the listener's side of a connection; least_*.go make a read wait for several bytes
//	renewal.go     a Source notices that files were replaced, and uses the new certificates
//	concerns.go    missing files, and certificates and authorities that expire
//	change.go      a Source changes to other stores, when an operator names them at run time
//	store.go       a store, in any format, -> private key, certificates
//	export.go      the stores of a client -> PEM, for the brokers of a mirror
//	pem.go, pkcs8.go, keystore.go    the formats: PEM, encrypted private keys, PKCS #12 and JKS
//	pkcs12_trust.go    which certificates of a PKCS #12 key store are trusted
//	name.go        distinguished name of a certificate, as Java prints it
//	rules.go       distinguished name -> user (ssl.principal.mapping.rules)
//	authority.go, files.go    an authority that signs certificates for brokers and clients; new files for them
//	reissue.go     an authority renews its own certificate, and recognises those that it has signed
//
// A listener needs these calls:
//
//	cfg, err := certs.ParseListener(settings)
//	source, err := certs.Open(cfg, now, log)
//	go source.Run(ctx)
//	connection := source.Server(socket)
//	err = connection.HandshakeContext(ctx)
//	user, err := source.Principal(connection.ConnectionState())
//
// Differences from Kafka:
//   - Troupe recognises the format of a store by its content, and ignores ssl.keystore.type. A location may be a list of PEM
//     files.
//   - If the files of a certificate are replaced, Troupe uses the new certificate without a command.
//   - ssl.client.auth needs a trust store. Kafka works without a trust store, and then accepts clients with a certificate from
//     any public authority.
//   - Patterns in mapping rules have the syntax of RE2. Patterns with lookaround, backreferences, possessive quantifiers, nested character
//     classes, or repeated groups that can be empty are refused. A name with a line break matches no pattern.
//   - The list of cipher suites has no effect on the choice among the suites of TLS 1.3.
package certs
