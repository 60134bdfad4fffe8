package raftd

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const appToken = "secret-token-of-the-app"

var tokens = []string{"write:app/ " + appToken}

// trust returns a configuration that trusts the rig's authority.
func (r *rig) trust() *tls.Config {
	pem, err := os.ReadFile(r.CA)
	check(r.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	return &tls.Config{RootCAs: roots}
}

func TestLimitedToken(t *testing.T) {
	t.Parallel()
	r := startRig(t, object{"count": 1, "tokens": tokens})
	db := connect(t, Config{URLs: r.Proxied, Token: appToken})
	check(t, db.Lock(ctx, "app/lock", doNothing))
	check(t, errorOf(Update(ctx, db, "app/n", increment)))
	equal(t, "mirror", contents(t, startMirror(t, db, "app/")), "app/n=1 ")
	watchQuery(t, db, getOf("app/n")).expect("1")
	equal(t, "paths and bodies with the token", len(r.requests(appToken)), 0)

	for code, c := range map[string]*Client{"forbidden": db, "unauthorized": connect(t, Config{URLs: r.Proxied})} {
		wantError(t, errorOf(c.Put(ctx, "k", 1)), code, ErrRejected)
		wantError(t, errorOf(c.Mirror(ctx, "k")), code, ErrRejected)
		wantError(t, errorOf(c.Register(ctx, "k", 1)), code, ErrRejected)
		wantError(t, c.Watch(ctx, "k", ignore[Event]), code, ErrRejected)
		wantError(t, c.WatchQuery(ctx, getOf("k"), ignore[Result]), code, ErrRejected)
		wantError(t, c.Lock(ctx, "k", mustNotRun), code, ErrRejected)
	}
}

func TestTokenIsNeverPrinted(t *testing.T) {
	t.Parallel()
	r := startRig(t, object{"count": 1, "tokens": tokens})
	db := connect(t, Config{URLs: r.URLs, Token: appToken + "x"})
	for _, v := range []any{
		connect(t, Config{URLs: r.URLs, Token: appToken}),
		errorOf(db.Get(ctx, "k", nil)),
		errorOf(New(Config{Token: appToken + "\nx"})),
		errorOf(New(Config{URLs: []string{"http://user:" + appToken + "@a.invalid"}})),
	} {
		for _, verb := range []string{"%v", "%+v", "%#v", "%s"} {
			if text := fmt.Sprintf(verb, v); v == nil || strings.Contains(text, appToken) {
				t.Errorf("%s prints %s", verb, text)
			}
		}
	}
}

func TestOwnAuthority(t *testing.T) {
	t.Parallel()
	r := startRig(t, object{"count": 1, "tls": true, "extra": []string{"--prefer-http2"}})
	config := r.trust()
	config.NextProtos = []string{"h2", "http/1.1"}
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if state.NegotiatedProtocol == "h2" {
			t.Error("the client has offered HTTP/2")
		}
		return nil
	}
	db := connect(t, Config{URLs: r.URLs, TLS: config})
	equal(t, "the caller's configuration", config.NextProtos, []string{"h2", "http/1.1"})
	value := strings.Repeat("x", 100_000)
	put(t, db, "k", value)
	equal(t, "mirror", contents(t, startMirror(t, db, "")), `k="`+value+`" `)
	wantError(t, errorOf(db.Put(ctx, "k", strings.Repeat("x", 2<<20))), "too_large", ErrRejected)
}

func TestAuthorityFromTheEnvironment(t *testing.T) {
	r := startRig(t, object{"count": 1, "tls": true})
	t.Setenv("RAFTD_TLS_CA", r.CA)
	add(t, connect(t, Config{URLs: r.URLs}), "n")
	e := wantError(t, errorOf(connect(t, Config{URLs: r.URLs, TLS: &tls.Config{}}).Get(ctx, "n", nil)), "bad_certificate", ErrRejected)
	wantDetail(t, e, "the system's store")
	db := connect(t, Config{URLs: r.URLs})
	db.pool.nodes[0].Load().transport.TLSClientConfig.ServerName = "other.invalid"
	wantDetail(t, wantError(t, errorOf(db.Get(ctx, "n", nil)), "bad_certificate", ErrRejected), "come from RAFTD_TLS_CA="+r.CA)
}

func wantDetail(t *testing.T, e *Error, part string) {
	t.Helper()
	if !strings.Contains(e.Detail, part) {
		t.Errorf("got the error %v, want %q in it", e, part)
	}
}

func TestUnusableTLSSettings(t *testing.T) {
	r := startRig(t, object{"count": 1, "tls": true})
	rejects := func(config *tls.Config, origin string) {
		t.Helper()
		wantDetail(t, wantError(t, errorOf(New(Config{URLs: r.URLs, TLS: config})), "invalid_argument", ErrRejected), origin)
		connect(t, Config{URLs: r.Proxied, TLS: config}) // Without TLS, it needs no authority.
	}
	rejects(&tls.Config{RootCAs: x509.NewCertPool()}, "Config.TLS.RootCAs")
	rejects(&tls.Config{MinVersion: tls.VersionTLS13, MaxVersion: tls.VersionTLS12}, "Config.TLS: tls: no supported versions")

	node := filepath.Join(filepath.Dir(r.CA), "node1")
	pair, err := tls.LoadX509KeyPair(node+".pem", node+".key")
	check(t, err)
	config := r.trust()
	config.Certificates = []tls.Certificate{pair}
	add(t, connect(t, Config{URLs: r.URLs, TLS: config}), "n")
	pair.PrivateKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	rejects(&tls.Config{Certificates: []tls.Certificate{pair}}, "Certificates[0]: the key does not match")

	t.Setenv("SSL_CERT_DIR", "")
	t.Setenv("SSL_CERT_FILE", "stale.pem") // The system's directories still count.
	_, err = connect(t, Config{URLs: r.URLs}).Put(ctx, "k", 1)
	wantDetail(t, wantError(t, err, "bad_certificate", ErrRejected), "SSL_CERT_FILE=stale.pem")
	for _, path := range []string{r.CA + ".missing", "go.mod"} {
		t.Setenv("RAFTD_TLS_CA", path)
		rejects(nil, "RAFTD_TLS_CA="+path)
	}
	t.Setenv("RAFTD_TLS_CA", r.CA)
	add(t, connect(t, Config{URLs: r.URLs}), "n")
}

func TestBadCertificates(t *testing.T) {
	t.Parallel()
	r := startRig(t, object{"count": 1, "tls": true})
	untrusting := connect(t, Config{URLs: []string{r.URLs[0], r.URLs[0]}, Timeout: maxTimeout})
	wantError(t, errorOf(untrusting.Put(ctx, "k", 1)), "bad_certificate", ErrRejected)
	wantError(t, errorOf(untrusting.Mirror(ctx, "k")), "bad_certificate", ErrRejected)

	wrongName := r.trust()
	wrongName.ServerName = "other.invalid"
	wantError(t, errorOf(connect(t, Config{URLs: r.URLs, TLS: wrongName}).Put(ctx, "k", 1)), "bad_certificate", ErrRejected)

	// A timeout names a bad certificate rather than a dead node.
	attempts := newRetry(scope{ctx, untrusting.closed}, untrusting.pool, newBudget(maxTimeout), 0)
	for _, code := range []string{"unreachable", "bad_certificate", "unreachable"} {
		attempts.node = untrusting.pool.nodes[attempts.position].Load()
		attempts.advance(&failure{code: code})
	}
	equal(t, "the code of a timeout", attempts.endError().Code, "bad_certificate")

	// One bad certificate does not end a call.
	plain, _, _ := startNode(t)
	add(t, connect(t, Config{URLs: []string{r.URLs[0], plain.URLs[0]}}), "n")
}

func TestOnlyANodeThatNeverRespondedGetsAHintAboutTLS(t *testing.T) {
	t.Parallel()
	hasHint := func(db *Client) bool {
		option, statuses := recordStatus()
		defer watchKey(t, db, "k", option).cancel()
		return strings.Contains(receive(t, statuses).Error(), "must begin with https://")
	}
	secure := startRig(t, object{"count": 1, "tls": true})
	equal(t, "hint at a TLS port", hasHint(connect(t, Config{URLs: []string{strings.Replace(secure.URLs[0], "https", "http", 1)}})), true)
	r, db, _ := startNode(t)
	add(t, db, "n")
	r.fault(loseResponse, always)
	equal(t, "hint at a broken connection", hasHint(db), false)
}
