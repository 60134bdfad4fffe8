package raftd

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"
)

// dialDelay is the head start of each address over the next, as in RFC 8305.
const dialDelay = 250 * time.Millisecond

// dialHost connects to any address of a host. A [net.Dialer] would wait at least
// 2 s for a silent address, which uses up an attempt.
func dialHost(ctx context.Context, network, hostPort string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	host, port, err := net.SplitHostPort(hostPort)
	if err != nil {
		return nil, err
	}
	addresses, err := lookupHost(ctx, host)
	if err != nil {
		return nil, err
	}
	return dialFirst(ctx, alternateFamilies(addresses), func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(address, port))
	})
}

// lookupHost returns the addresses of a host. Unlike with the resolver's
// LookupHost, concurrent calls share a query.
func lookupHost(ctx context.Context, host string) ([]string, error) {
	ips, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	if err != nil {
		return nil, err
	}
	addresses := make([]string, len(ips))
	for i, ip := range ips {
		addresses[i] = ip.String()
	}
	return addresses, nil
}

// dialFirst returns the first connection to any of the addresses, or else the
// first error. It dials the next address after a failure or dialDelay, and keeps
// waiting for the earlier ones.
func dialFirst(ctx context.Context, addresses []string, dial func(context.Context, string) (net.Conn, error)) (net.Conn, error) {
	if len(addresses) == 0 { // The resolver reports no error for some names that it rejects.
		return nil, errors.New("the name has no address")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conns, errs := make(chan net.Conn), make(chan error, len(addresses))
	try := func(address string) {
		conn, err := dial(ctx, address)
		if err != nil {
			errs <- err
			return
		}
		select {
		case conns <- conn:
		case <-ctx.Done():
			conn.Close()
			errs <- ctx.Err()
		}
	}

	var firstErr error
	for started, failed := 0, 0; failed < len(addresses); {
		var next <-chan time.Time
		if started < len(addresses) {
			go try(addresses[started])
			started++
			next = time.After(dialDelay)
		}
		select {
		case conn := <-conns:
			return conn, nil
		case err := <-errs:
			if failed++; failed == 1 {
				firstErr = err
			}
		case <-next:
		}
	}
	return nil, firstErr
}

// alternateFamilies returns the addresses with IPv6 and IPv4 in turn, so that a
// network that drops one family costs a single dialDelay.
func alternateFamilies(addresses []string) []string {
	var first, other, mixed []string
	for _, address := range addresses {
		if isIPv4(address) == isIPv4(addresses[0]) {
			first = append(first, address)
		} else {
			other = append(other, address)
		}
	}
	for i := range addresses {
		if i < len(first) {
			mixed = append(mixed, first[i])
		}
		if i < len(other) {
			mixed = append(mixed, other[i])
		}
	}
	return mixed
}

func isIPv4(address string) bool {
	ip, _ := netip.ParseAddr(address)
	return ip.Is4()
}
