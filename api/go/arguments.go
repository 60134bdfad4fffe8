package raftd

import (
	"strings"
	"time"
	"unicode/utf8"
)

func checkKey(key string) error {
	if key == "" {
		return invalidArgument("a key must not be empty")
	}
	return checkPrefix(key)
}

// checkPrefix rejects NUL, which the URL of a watch cannot carry, and invalid
// UTF-8, which package json would replace and so merge different keys.
func checkPrefix(prefix string) error {
	if strings.Contains(prefix, "\x00") || !utf8.ValidString(prefix) {
		return invalidArgument("a key or prefix must be UTF-8 without NUL, but is %q", prefix)
	}
	return nil
}

func checkTTL(ttl, minimum time.Duration) error {
	if ttl < minimum {
		return invalidArgument("the time to live must be at least %v, but is %v", minimum, ttl)
	}
	return nil
}

// checkHeader omits the value from its error, because it may be a secret.
func checkHeader(name, value string) error {
	unprintable := func(r rune) bool { return r < ' ' || r > '~' }
	if strings.TrimSpace(value) == "" || strings.IndexFunc(value, unprintable) >= 0 {
		return invalidArgument("%s must be printable ASCII, and not empty", name)
	}
	return nil
}
