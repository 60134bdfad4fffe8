package raftd

import (
	"context"
	"io"
	"net"
	"testing"
)

func TestAddressFamiliesAlternate(t *testing.T) {
	equal(t, "order", alternateFamilies([]string{"::1", "::2", "::3", "127.0.0.1", "127.0.0.2"}),
		[]string{"::1", "127.0.0.1", "::2", "127.0.0.2", "::3"})
}

func TestSlowAddressStaysInTheRace(t *testing.T) {
	t.Parallel()
	slow, _ := net.Pipe()
	lastBegun := make(chan struct{})
	conn, err := dialFirst(ctx, []string{"slow", "refusing", "silent"}, func(ctx context.Context, address string) (net.Conn, error) {
		switch address {
		case "slow":
			<-lastBegun
			return slow, ctx.Err()
		case "silent":
			close(lastBegun)
			<-ctx.Done()
		}
		return nil, errCaller
	})
	check(t, err)
	equal(t, "the slow address has won", conn == slow, true)
}

func TestConnectionThatLosesTheRaceIsClosed(t *testing.T) {
	t.Parallel()
	winner, _ := net.Pipe()
	loser, peer := net.Pipe()
	check(t, errorOf(dialFirst(ctx, []string{"late", "quick"}, func(ctx context.Context, address string) (net.Conn, error) {
		if address == "quick" {
			return winner, nil
		}
		<-ctx.Done()
		return loser, nil
	})))
	equal(t, "end of the loser", receive(t, start(func() error { return errorOf(peer.Read(make([]byte, 1))) })), io.EOF)
}

func TestDialFailsWhenAllAddressesHaveFailed(t *testing.T) {
	_, err := dialFirst(ctx, []string{"a", "b"}, func(context.Context, string) (net.Conn, error) { return nil, errCaller })
	equal(t, "error", err, errCaller)
}

func TestDialFailsWithoutAddresses(t *testing.T) {
	_, err := dialFirst(ctx, alternateFamilies(nil), nil)
	equal(t, "there is an error", err != nil, true)
}
