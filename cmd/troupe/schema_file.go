package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire/schema"
)

const schemaFileHelp = `The name of the file gives the type: .avsc is Avro, .proto is Protobuf, and .json is JSON Schema. Other names need
--type, and so does - for stdin.

Each schema to which the file refers must be registered, and needs --reference NAME=SUBJECT:VERSION. NAME is the full
name of an Avro type, the path of an import, or a $ref. The subject is NAME by default, and the version is the latest.
Google's and Confluent's .proto files need no reference.`

// schemaFileFlags are the flags of register and check that describe the file.
type schemaFileFlags struct {
	kind       string
	references []string
}

func (f *schemaFileFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.kind, "type", "", "`type` of the schema: avro, protobuf or json")
	cmd.Flags().StringArrayVar(&f.references, "reference", nil, "`NAME[=SUBJECT[:VERSION]]` of a schema that the file uses; repeatable")
	completeFlag(cmd, "type", "avro", "protobuf", "json")
}

// read returns the schema in a file, or for the path "-" in stdin.
func (f *schemaFileFlags) read(path string, stdin io.Reader) (s sr.Schema, err error) {
	for _, text := range f.references {
		reference, err := parseReference(text)
		if err != nil {
			return s, err
		}
		s.References = append(s.References, reference)
	}
	if path == "-" {
		s.Schema, err = input.ReadText(stdin, schema.MaxBytes)
	} else if path, err = input.Path(path, os.Getenv("HOME")); err == nil {
		s.Schema, err = input.ReadFile(path, schema.MaxBytes)
	}
	switch {
	case err != nil:
	case strings.TrimSpace(s.Schema) == "": // valid Protobuf, but rather the result of a failed command
		err = fmt.Errorf("the file %s is empty", path)
	case f.kind == "":
		s.Type, err = typeOfSchemaFile(path, s.Schema)
	case s.Type.UnmarshalText([]byte(f.kind)) != nil:
		err = usagef("--type %s: write avro, protobuf or json", f.kind)
	}
	return s, err
}

// typeOfSchemaFile goes by the name. Nearly every object is a valid JSON Schema, so it refuses the usual other contents of .json files.
func typeOfSchemaFile(path, text string) (sr.SchemaType, error) {
	types := map[string]sr.SchemaType{".avsc": sr.TypeAvro, ".proto": sr.TypeProtobuf, ".json": sr.TypeJSON}
	kind, known := types[strings.ToLower(filepath.Ext(path))]
	var root struct{ Type, Schema string }
	_ = json.Unmarshal([]byte(text), &root) // the registry reports errors of syntax
	switch {
	case path == "-":
		return 0, usagef("the type of the schema in stdin is unknown: give --type avro, protobuf or json")
	case !known:
		return 0, usagef("the name %s does not end in .avsc, .proto or .json: give --type avro, protobuf or json", path)
	case root.Schema != "" && kind == sr.TypeJSON:
		return 0, usagef("%s looks like a request or an answer of a registry: extract the schema with jq -r .schema, or give --type json", path)
	case kind == sr.TypeJSON && (root.Type == "record" || root.Type == "enum" || root.Type == "fixed"):
		return 0, usagef("%s looks like Avro, but .json means JSON Schema: give --type avro", path)
	}
	return kind, nil
}

// parseReference parses NAME[=SUBJECT[:VERSION]]. Names and subjects can be URLs, so not every colon begins a version.
func parseReference(text string) (sr.SchemaReference, error) {
	name, subject, hasSubject := strings.Cut(text, "=")
	version := versionValue(schema.Latest)
	if !hasSubject {
		subject = name
	} else if at := strings.LastIndexByte(subject, ':'); at >= 0 && version.Set(subject[at+1:]) == nil {
		subject = subject[:at]
	}
	if name == "" || subject == "" {
		return sr.SchemaReference{}, usagef("--reference %s: write NAME, NAME=SUBJECT or NAME=SUBJECT:VERSION", text)
	}
	return sr.SchemaReference{Name: name, Subject: subject, Version: int(version)}, nil
}

// formatReferences returns references in the form of --reference.
func formatReferences(references []sr.SchemaReference) string {
	texts := make([]string, len(references))
	for i, r := range references {
		texts[i] = fmt.Sprintf("%s=%s:%d", r.Name, r.Subject, r.Version)
	}
	return strings.Join(texts, " ")
}

// pinReferences replaces "latest" by the number, which all registries understand.
func pinReferences(ctx context.Context, r *schema.Registry, references []sr.SchemaReference) error {
	for i, reference := range references {
		if reference.Version == schema.Latest {
			v, err := r.Version(ctx, reference.Subject, schema.Latest, false)
			if err != nil {
				return fmt.Errorf("--reference %s: %w", reference.Name, err)
			}
			references[i].Version = v.Number
		}
	}
	return nil
}
