package main

import (
	"context"
	"errors"
	"net"
	"sort"
	"strings"
)

// resolve returns what etcd's resolver makes of a name: the sorted addresses, "absent" or "failed".
func resolve(name string) string {
	addresses, err := (&net.Resolver{PreferGo: true}).LookupHost(context.Background(), name)
	var dnsError *net.DNSError
	if errors.As(err, &dnsError) && dnsError.IsNotFound {
		return "absent"
	}
	if err != nil {
		return "failed"
	}
	sort.Strings(addresses)
	return strings.Join(addresses, " ")
}
