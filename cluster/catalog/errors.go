package catalog

import (
	"errors"
	"fmt"
)

// Code is an error code of Confluent's API. Its first three digits are the HTTP status.
type Code int32

// The codes.
const (
	SubjectNotFound   Code = 40401
	VersionNotFound   Code = 40402
	SchemaNotFound    Code = 40403
	SubjectDeleted    Code = 40404
	SubjectNotDeleted Code = 40405
	VersionDeleted    Code = 40406
	VersionNotDeleted Code = 40407
	NoOwnLevel        Code = 40408
	NoOwnMode         Code = 40409
	Incompatible      Code = 409
	InvalidSchema     Code = 42201
	InvalidVersion    Code = 42202
	InvalidLevel      Code = 42203
	InvalidMode       Code = 42204
	NotPermitted      Code = 42205
	StillReferenced   Code = 42206
	IDMismatch        Code = 42207
	InvalidSubject    Code = 42208
	TooLarge          Code = 42209
	StoreError        Code = 50001
	TimedOut          Code = 50002
	NoLeader          Code = 50004
)

// Status returns the HTTP status.
func (c Code) Status() int {
	if c > 999 {
		return int(c / 100)
	}
	return int(c)
}

// Error is a refusal of the registry.
type Error struct {
	Code    Code   `json:"error_code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Message }

// Errorf returns an *Error.
func Errorf(code Code, format string, args ...any) error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

// CodeOf returns the code of the Error that err wraps, or 0.
func CodeOf(err error) Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return 0
}
