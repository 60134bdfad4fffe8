package raftd

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// A failure describes why one attempt has failed.
type failure struct {
	code, detail string
	status       int // 0 if no node has responded with an error
	refusal      *Refusal
	retryAfter   time.Duration
	unknown      bool // whether the attempt may have applied a write
	recorded     bool // whether the log holds the rejection, which settles all attempts
}

// transient reports whether another attempt can succeed.
func (f *failure) transient() bool {
	if f.code == "retry_too_late" {
		return false
	}
	return f.status == 0 || f.status == http.StatusTooManyRequests ||
		(f.status >= 500 && f.status != http.StatusInsufficientStorage)
}

// rank orders failures by how well they explain a timeout: a node's error, then
// a bad certificate, then a dead node.
func (f *failure) rank() int {
	switch {
	case f.status != 0:
		return 2
	case f.code == "bad_certificate":
		return 1
	}
	return 0
}

func (f *failure) toError(class error) *Error {
	err := &Error{Code: f.code, Detail: f.detail, Status: f.status, class: class}
	if f.refusal != nil {
		err.cause = f.refusal
	}
	return err
}

// A problem is a node's error, in a response or at the end of a stream.
type problem struct {
	Code     string
	Detail   string
	Status   int
	Outcome  string
	Refusal  *Refusal
	Recorded bool
}

// parseProblem returns the members of text that fit. A proxy's error has none.
func parseProblem(text []byte) problem {
	var p problem
	_ = json.Unmarshal(text, &p)
	return p
}

// responseFailure returns the failure for a status other than 200.
func responseFailure(n *node, resp *http.Response, body []byte) *failure {
	p := parseProblem(body)
	f := &failure{
		code:     p.Code,
		detail:   p.Detail,
		status:   resp.StatusCode,
		refusal:  p.Refusal,
		unknown:  p.Outcome != "rejected",
		recorded: p.Recorded && resp.StatusCode == http.StatusUnprocessableEntity,
	}
	// Any other error without an outcome may come from a proxy that has passed
	// the request on.
	if p.Outcome == "" && f.status >= 300 && f.status < 500 {
		f.unknown = false
	}
	if f.code == "" {
		f.code = "bad_response"
		f.detail = fmt.Sprintf("%s responded with %s", n.url, resp.Status)
	}
	if seconds, err := strconv.ParseUint(resp.Header.Get("Retry-After"), 10, 20); err == nil {
		f.retryAfter = time.Duration(seconds) * time.Second
	}
	return f
}

// badResponse returns the failure for a 200 that raftd would not send.
func badResponse(n *node) *failure {
	detail := fmt.Sprintf("%s: the response is not from raftd", n.url)
	return &failure{code: "bad_response", detail: detail, unknown: true}
}

// connectionFailure returns the failure for an error of the network. It keeps
// only the text of err, which may match the errors of package context.
func connectionFailure(n *node, err error, sent bool) *failure {
	f := &failure{code: "unreachable", detail: fmt.Sprintf("%s: %v", n.url, err), unknown: sent}
	if isCertificateError(err) {
		f.code = "bad_certificate"
	}
	return f
}

func isCertificateError(err error) bool {
	return errors.As(err, new(x509.UnknownAuthorityError)) ||
		errors.As(err, new(x509.HostnameError)) ||
		errors.As(err, new(x509.CertificateInvalidError)) ||
		errors.As(err, new(x509.SystemRootsError))
}
