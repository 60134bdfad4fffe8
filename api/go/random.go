package raftd

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"time"
)

// randomID returns a text that no other client will ever choose.
func randomID() string {
	var id [16]byte
	readRandom(id[:])
	return hex.EncodeToString(id[:])
}

// jitter returns a time from d/2 to d. It avoids package math/rand, which in
// Go 1.19 yields the same numbers in every process.
func jitter(d time.Duration) time.Duration {
	var bits [8]byte
	readRandom(bits[:])
	return d/2 + time.Duration(binary.BigEndian.Uint64(bits[:])%uint64(d/2+1))
}

func readRandom(p []byte) {
	if _, err := rand.Read(p); err != nil {
		panic("raftd: the system has no random numbers: " + err.Error())
	}
}
