package certs

import (
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"unicode/utf16"
)

// maxName is the largest size of a distinguished name in bytes.
const maxName = 4 << 10

// attribute is one part of a distinguished name, such as CN=app.
type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributesSET is one element of a distinguished name. It usually has one attribute. Package asn1 recognises a set by the suffix of
// the type's name.
type attributesSET []attribute

// keywords are the attributes that Java prints with a keyword, as in RFC 2253. Java prints all others as numbers.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.10": "O", "2.5.4.11": "OU", "2.5.4.9": "STREET",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

// distinguishedName returns the subject of a certificate as X500Principal.getName in Java prints it. ACLs name users this way, so every
// character counts. pkix.Name.String of Go differs, for example in escapes and in e-mail addresses.
func distinguishedName(subject []byte) (string, error) {
	if len(subject) > maxName {
		return "", fmt.Errorf("the subject of the certificate has %d bytes; at most %d are allowed", len(subject), maxName)
	}
	var name []attributesSET
	if rest, err := asn1.Unmarshal(subject, &name); err != nil || len(rest) > 0 {
		return "", errors.Join(errors.New("the subject of the certificate is not valid"), err)
	}
	var b strings.Builder
	for i := len(name) - 1; i >= 0; i-- { // the last element comes first
		for j, part := range name[i] {
			if j > 0 {
				b.WriteByte('+')
			}
			part.print(&b)
		}
		if i > 0 {
			b.WriteByte(',')
		}
	}
	return b.String(), nil
}

func (a attribute) print(b *strings.Builder) {
	keyword, known := keywords[a.Type.String()]
	text, isText := decodeText(a.Value)
	if !known || !isText {
		if !known {
			keyword = a.Type.String()
		}
		b.WriteString(keyword + "=#" + hex.EncodeToString(a.Value.FullBytes))
		return
	}
	b.WriteString(keyword + "=")
	const space = " \r" // Java escapes leading and trailing spaces and carriage returns, but no other white space
	begin := len(text) - len(strings.TrimLeft(text, space))
	end := len(strings.TrimRight(text, space))
	for i, c := range text {
		switch {
		case c == 0:
			b.WriteString(`\00`)
			continue
		case strings.ContainsRune(`,=+<>#;"\`, c), i < begin, i >= end:
			b.WriteByte('\\')
		}
		b.WriteRune(c)
	}
}

// decodeText returns the text of a value, or false if the value is not of a type that Java prints as text.
func decodeText(v asn1.RawValue) (string, bool) {
	const (
		tagT61String     = 20
		tagGeneralString = 27
	)
	if v.Class != asn1.ClassUniversal {
		return "", false
	}
	switch v.Tag {
	case asn1.TagUTF8String:
		return strings.ToValidUTF8(string(v.Bytes), "\uFFFD"), true
	case asn1.TagPrintableString, asn1.TagIA5String, tagT61String, tagGeneralString: // read as ISO 8859-1
		runes := make([]rune, len(v.Bytes))
		for i, c := range v.Bytes {
			runes[i] = rune(c)
		}
		return string(runes), true
	case asn1.TagBMPString:
		units := make([]uint16, len(v.Bytes)/2)
		for i := range units {
			units[i] = uint16(v.Bytes[2*i])<<8 | uint16(v.Bytes[2*i+1])
		}
		return string(utf16.Decode(units)), true
	}
	return "", false
}
