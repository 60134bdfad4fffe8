package raftd

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/url"
	"os"
)

// resolveTLS returns a configuration that the client may modify, and the origin
// of its certificate authorities. It rejects settings that no node can satisfy.
func (c Config) resolveTLS(urls []*url.URL) (config *tls.Config, origin string, err error) {
	config = &tls.Config{}
	if !usesTLS(urls) {
		return config, "", nil
	}
	if c.TLS != nil {
		config = c.TLS.Clone()
		if err := checkKeys(config.Certificates); err != nil {
			return nil, "", err
		}
		if err := checkHandshake(config.Clone()); err != nil {
			return nil, "", err
		}
	}
	switch {
	case config.InsecureSkipVerify:
		return config, "Config.TLS", nil
	case config.RootCAs.Equal(x509.NewCertPool()):
		return nil, "", invalidArgument("cannot load Config.TLS.RootCAs: it has no certificate authority")
	case config.RootCAs != nil:
		return config, "Config.TLS.RootCAs", nil
	case c.TLS == nil && os.Getenv("RAFTD_TLS_CA") != "":
		if config.RootCAs, err = x509.SystemCertPool(); err != nil {
			config.RootCAs = x509.NewCertPool()
		}
		err = appendAuthorities(config.RootCAs, "RAFTD_TLS_CA")
		return config, describeVariable("RAFTD_TLS_CA") + describeSystemStore(), err
	}
	return config, describeSystemStore(), nil
}

func usesTLS(urls []*url.URL) bool {
	for _, u := range urls {
		if u.Scheme == "https" {
			return true
		}
	}
	return false
}

// checkKeys rejects a client certificate without its own key. A node would just
// close the connection.
func checkKeys(chains []tls.Certificate) error {
	for i, chain := range chains {
		if len(chain.Certificate) == 0 { // Package tls skips it.
			continue
		}
		leaf, err := x509.ParseCertificate(chain.Certificate[0])
		if err != nil {
			return invalidArgument("cannot load Config.TLS.Certificates[%d]: %v", i, err)
		}
		public, isKnown := leaf.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
		signer, hasKey := chain.PrivateKey.(crypto.Signer)
		if !isKnown || !hasKey || !public.Equal(signer.Public()) {
			return invalidArgument("cannot load Config.TLS.Certificates[%d]: the key does not match the certificate", i)
		}
	}
	return nil
}

// checkHandshake rejects a configuration that cannot begin a handshake, such as
// one without a usable version of TLS. It modifies config.
func checkHandshake(config *tls.Config) error {
	config.ServerName, config.ClientSessionCache = "localhost", nil
	conn, _ := net.Pipe()
	conn.Close()
	if err := tls.Client(conn, config).Handshake(); !errors.Is(err, io.ErrClosedPipe) {
		return invalidArgument("cannot load Config.TLS: %v", err)
	}
	return nil
}

// appendAuthorities adds those in the file that an environment variable names.
func appendAuthorities(roots *x509.CertPool, variable string) error {
	path := os.Getenv(variable)
	pem, err := os.ReadFile(path)
	if err != nil {
		return invalidArgument("cannot load %s=%s: %v", variable, path, err)
	}
	if !roots.AppendCertsFromPEM(pem) {
		return invalidArgument("cannot load %s=%s: the file has no certificate in the PEM format", variable, path)
	}
	return nil
}

func describeSystemStore() string {
	return describeVariable("SSL_CERT_DIR") + describeVariable("SSL_CERT_FILE") + "the system's store"
}

// describeVariable returns the start of a list of sources, or nothing if the
// variable is not set.
func describeVariable(name string) string {
	if value := os.Getenv(name); value != "" {
		return name + "=" + value + " and "
	}
	return ""
}
