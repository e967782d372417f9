package sasl

import (
	"bytes"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

type transcript struct {
	m                                        wire.ScramMechanism
	password                                 string
	clientFirst, serverFirst, proof, outcome string
}

// transcripts has messages of other SCRAM implementations. The first exchange is the example of RFC 7677. The others
// come from the Java classes of Apache Kafka 4.4.0. The second password shows that Kafka does not normalize passwords: SASLprep would
// change its first four characters.
var transcripts = []transcript{
	{
		wire.ScramSHA256, "pencil",
		"n,,n=user,r=rOprNGfwEbeRWgbNEkqO",
		"r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
		"c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
		"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
	},
	{
		wire.ScramSHA256, "\u2168 \u00ad\u00a0p\u00e4ss",
		"n,,n=a=3Db=2Cc,r=vzv0thj4tlj84wro15w5v5c28",
		"r=vzv0thj4tlj84wro15w5v5c28id3ssyiay5kiizeq647bx5o69,s=MW5wOXVobHVrYzRvMzZubHlqa3Focmh4bmU=,i=4096",
		"c=biws,r=vzv0thj4tlj84wro15w5v5c28id3ssyiay5kiizeq647bx5o69,p=yzC2FFnBUjetNFhDE4zz8U7fQ3bEOggq3rDezsxPhD8=",
		"v=CBBBnJxbAgyIl4JUsocI3J5zGcDMEg7aLUOz74Mh0c8=",
	},
	{
		wire.ScramSHA512, "secret",
		"n,,n=alice,r=hnk0bjans857rp18coesriiff",
		"r=hnk0bjans857rp18coesriiffphpe21w7ve1u6u4ons66g4aaz,s=MTFxZnU1Nm12YXNpMm1zZGVvbXRpODQ2djM=,i=8192",
		"c=biws,r=hnk0bjans857rp18coesriiffphpe21w7ve1u6u4ons66g4aaz,p=Rj2UczpG1NJEYsJXvWjVitYM2Dw/xw97pZqBxHi/mrYNqIWQ9j+WWIU6t7M+IQ8ofKPxbQ7CEwSVotd0XAjAiA==",
		"v=v/AXmOXLzYOc/Dtcbjub6P/V6NeJy66TuT4JIP0Z72+DlNWrdyS/sRGWrcZXEchCs5ewU9qeBAvYg7iRjUrErg==",
	},
}

func (x transcript) salted() *saltedPassword {
	return &saltedPassword{m: x.m, password: wire.NewSecret(x.password)}
}

func TestClientKeepsLatestSaltedPassword(t *testing.T) {
	p := transcripts[0].salted()
	with := func(salt string, iterations int32) []byte {
		salted, err := p.with([]byte(salt), iterations)
		if err != nil {
			t.Fatal(err)
		}
		return salted
	}
	first := with("salt", 4096)
	if again := with("salt", 4096); &again[0] != &first[0] {
		t.Error("the client salted its password again for the same salt and iterations, want the kept result")
	}
	for _, other := range [][]byte{with("pepper", 4096), with("salt", 5000)} {
		if bytes.Equal(other, first) {
			t.Error("the client kept its salted password for another salt or other iterations, want a new one")
		}
	}
	if again := with("salt", 4096); !bytes.Equal(again, first) {
		t.Errorf("salted password after a change = %x, want %x", again, first)
	}
}

func TestScramAgreesWithOtherClientsAndServers(t *testing.T) {
	for _, x := range transcripts {
		first, ok1 := parseClientFirst(x.clientFirst)
		server, ok2 := parseServerFirst(x.serverFirst)
		if !ok1 || !ok2 || server.String() != x.serverFirst {
			t.Fatalf("first messages %q, %q are malformed", x.clientFirst, x.serverFirst)
		}
		proof, next, err := x.salted().prove(first, x.serverFirst)
		if err != nil || string(proof) != x.proof {
			t.Errorf("proof of our client = %q, %v; want %q", proof, err, x.proof)
			continue
		}
		if _, _, err := next([]byte(x.outcome)); err != nil {
			t.Errorf("our client refuses the signature of the other server: %v", err)
		}
		salted, err := saltPassword(x.m, x.password, server.salt, server.iterations)
		if err != nil {
			t.Fatal(err)
		}
		c, err := SaltedCredential(x.m, server.salt, salted, server.iterations)
		if err != nil {
			t.Fatal(err)
		}
		r, err := proofStep(first, server, account{c, x.m, true})(t.Context(), x.proof)
		if err != nil || r.answer != x.outcome || r.user != first.user {
			t.Errorf("answer of our server to the proof = %q for %q, %v; want %q for %q", r.answer, r.user, err, x.outcome, first.user)
		}
	}
}

func TestServerAcceptsProofThatContainsClientNonceTwice(t *testing.T) {
	x := transcripts[0]
	first, _ := parseClientFirst(x.clientFirst)
	server, _ := parseServerFirst(x.serverFirst)
	salted, _ := saltPassword(x.m, x.password, server.salt, server.iterations)
	c := deriveKeys(x.m, server.salt, salted, server.iterations)
	final := clientFinal{bare: "c=biws,r=" + first.nonce + server.nonce} // as older versions of librdkafka send it
	proof := sign(x.m, c.StoredKey, signedText(first, x.serverFirst, final))
	subtle.XORBytes(proof, proof, sign(x.m, salted, "Client Key"))
	message := final.bare + ",p=" + base64.StdEncoding.EncodeToString(proof)
	if r, err := proofStep(first, server, account{c, x.m, true})(t.Context(), message); err != nil || r.user != "user" {
		t.Errorf("answer to a proof that contains the client's nonce twice = %+v, %v; want a login of the user named user", r, err)
	}
}

func TestServerRefusesChangedProof(t *testing.T) {
	x := transcripts[0]
	first, _ := parseClientFirst(x.clientFirst)
	server, _ := parseServerFirst(x.serverFirst)
	salted, _ := saltPassword(x.m, x.password, server.salt, server.iterations)
	c := deriveKeys(x.m, server.salt, salted, server.iterations)
	own, rest, _ := strings.Cut(x.proof, ",p=")
	encoded := func(proof []byte) string { return base64.StdEncoding.EncodeToString(proof) }
	proof, err := base64.StdEncoding.DecodeString(rest)
	if err != nil {
		t.Fatal(err)
	}
	for name, message := range map[string]string{
		"with the nonce of another exchange":    strings.Replace(x.proof, "k0,p=", "k1,p=", 1),
		"with only the nonce of the client":     "c=biws,r=" + first.nonce + ",p=" + rest,
		"longer than the hash":                  own + ",p=" + encoded(append(proof, proof...)),
		"one byte shorter than the hash":        own + ",p=" + encoded(proof[:31]),
		"empty":                                 own + ",p=",
		"missing":                               own,
		"of zeros":                              own + ",p=" + encoded(make([]byte, 32)),
		"with an extension that was not signed": own + ",x=y,p=" + rest,
		"not in base64":                         own + ",p=!",
	} {
		if r, err := proofStep(first, server, account{c, x.m, true})(t.Context(), message); err == nil || r.answer != "" || r.user != "" {
			t.Errorf("answer to a proof %s = %+v, %v; want a refusal", name, r, err)
		}
	}
	if _, err := proofStep(first, server, account{c, x.m, false})(t.Context(), x.proof); err == nil {
		t.Error("the right proof was accepted for a credential that the server invented for an unknown user, want a refusal")
	}
}

func TestClientRefusesFalseServer(t *testing.T) {
	x := transcripts[0]
	first, _ := parseClientFirst(x.clientFirst)
	for name, answer := range map[string]string{
		"nonce of another client": strings.Replace(x.serverFirst, "r=r", "r=s", 1),
		"no nonce of the server":  "r=" + first.nonce + ",s=c2FsdA==,i=4096",
		"few iterations":          strings.Replace(x.serverFirst, "i=4096", "i=1", 1),
		"too many iterations":     strings.Replace(x.serverFirst, "i=4096", "i=2000000000", 1),
		"no salt":                 strings.Replace(x.serverFirst, "s=W22ZaJ0SNY7soEsUEjb6gQ==", "s=", 1),
		"an error":                "e=other-error",
	} {
		if _, _, err := x.salted().prove(first, answer); err == nil {
			t.Errorf("the client accepts a first message with %s, want an error", name)
		}
	}
	_, next, err := x.salted().prove(first, x.serverFirst)
	if err != nil {
		t.Fatal(err)
	}
	for _, outcome := range []string{"", "v=", "v=AAAA", "e=invalid-proof", strings.Replace(x.outcome, "6", "7", 1)} {
		if _, _, err := next([]byte(outcome)); err == nil {
			t.Errorf("the client accepts the signature %q, want an error", outcome)
		}
	}
}

// A recorded exchange must be useless, since the server chooses a new nonce each time.
func TestReplayedExchangeIsRefused(t *testing.T) {
	s := &fixedCredentials{}
	server, err := NewServer(Config{Mechanisms: []string{"SCRAM-SHA-256"}, Users: NewUsers(func() wire.Credentials { return s }, time.Now)})
	if err != nil {
		t.Fatal(err)
	}
	x := transcripts[0]
	recorded, _ := parseServerFirst(x.serverFirst)
	salted, _ := saltPassword(x.m, x.password, recorded.salt, recorded.iterations)
	s.credential = deriveKeys(x.m, recorded.salt, salted, recorded.iterations)
	exchange, err := server.Start("SCRAM-SHA-256", "")
	if err != nil {
		t.Fatal(err)
	}
	answer, _, err := exchange.Next(t.Context(), []byte(x.clientFirst))
	if err != nil || string(answer) == x.serverFirst {
		t.Fatalf("answer to a recorded message = %q, %v; want a new nonce", answer, err)
	}
	if _, id, err := exchange.Next(t.Context(), []byte(x.proof)); id != nil || !errors.As(err, new(*Refusal)) {
		t.Errorf("recorded proof = %v, %v; want a refusal", id, err)
	}
}

// fixedCredentials has the same credential for every user.
type fixedCredentials struct{ credential wire.ScramCredential }

func (f *fixedCredentials) Credential(string, wire.ScramMechanism) (wire.ScramCredential, bool) {
	return f.credential, true
}

func (f *fixedCredentials) Example(wire.ScramMechanism) (wire.ScramCredential, bool) {
	return f.credential, true
}
func (f *fixedCredentials) Secret() []byte { return nil }
