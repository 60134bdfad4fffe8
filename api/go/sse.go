package raftd

import (
	"bufio"
	"bytes"
)

// A block holds the fields of one server-sent event. Any of them may be absent.
type block struct {
	event string
	id    *string
	data  []byte
}

// readBlock returns the next complete block. A line may have any length. Only
// LF ends it, because values contain other line separators unescaped.
func readBlock(r *bufio.Reader) (block, error) {
	var b block
	for {
		line, err := r.ReadBytes('\n')
		if err != nil {
			return block{}, err
		}
		line = bytes.TrimRight(line, "\r\n")
		if len(line) == 0 {
			return b, nil
		}
		name, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimPrefix(value, []byte(" "))
		switch string(name) {
		case "event":
			b.event = string(value)
		case "id":
			id := string(value)
			b.id = &id
		case "data":
			if b.data != nil {
				value = append(append(b.data, '\n'), value...)
			}
			b.data = value
		}
	}
}
