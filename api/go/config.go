package raftd

import (
	"crypto/tls"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"
)

const (
	defaultURLs    = "http://127.0.0.1:8001 http://127.0.0.1:8002 http://127.0.0.1:8003"
	defaultTimeout = 30 * time.Second
	maxTimeout     = 10 * time.Minute // A longer write could outlive its idempotency key.
)

// A Config has the settings of a [Client]. Each field has a default.
type Config struct {
	// URLs lists the nodes, or a load balancer. If it is empty, the client uses
	// the environment variable RAFTD_URLS, or ports 8001 to 8003 of 127.0.0.1.
	URLs []string

	// Token authenticates the client. If it is empty, the client uses the
	// environment variable RAFTD_TOKEN.
	Token string

	// TLS configures the connections to https URLs. If it is nil, the client
	// trusts the system's certificate authorities, and those in the file that
	// the environment variable RAFTD_TLS_CA names.
	TLS *tls.Config

	// Timeout limits each call, with all its retries. It is from 1 ms to
	// 10 minutes. Zero means 30 s.
	Timeout time.Duration
}

func (c Config) resolveURLs() ([]*url.URL, error) {
	texts := c.URLs
	if len(texts) == 0 {
		list := os.Getenv("RAFTD_URLS")
		if list == "" {
			list = defaultURLs
		}
		texts = strings.Fields(strings.ReplaceAll(list, ",", " "))
	}
	if len(texts) == 0 {
		return nil, invalidArgument("RAFTD_URLS names no node")
	}
	var urls []*url.URL
	for _, text := range texts {
		u, err := parseURL(text)
		if err != nil {
			return nil, err
		}
		urls = append(urls, u)
	}
	return urls, nil
}

func parseURL(text string) (*url.URL, error) {
	if strings.ContainsAny(text, "@?#, ") {
		// The error omits the URL, which may contain a secret.
		return nil, invalidArgument("a URL must have no user, query, fragment, comma or space")
	}
	u, err := url.Parse(strings.TrimRight(text, "/"))
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Hostname() == "" {
		return nil, invalidArgument("the URL %q must begin with http:// or https:// and a host", text)
	}
	if _, err := strconv.ParseUint(u.Port(), 10, 16); u.Port() != "" && err != nil {
		return nil, invalidArgument("the URL %q has an invalid port", text)
	}
	return u, nil
}

func (c Config) resolveToken() (string, error) {
	token := c.Token
	if token == "" {
		token = os.Getenv("RAFTD_TOKEN")
	}
	if token == "" {
		return "", nil
	}
	token = strings.TrimSpace(token) // One from a file ends with a newline.
	return token, checkHeader("the token", token)
}

func (c Config) resolveTimeout() (time.Duration, error) {
	if c.Timeout == 0 {
		return defaultTimeout, nil
	}
	if c.Timeout < time.Millisecond || c.Timeout > maxTimeout {
		return 0, invalidArgument("the timeout must be from 1ms to %v, not %v", maxTimeout, c.Timeout)
	}
	return c.Timeout, nil
}
