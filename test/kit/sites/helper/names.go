package main

import (
	"encoding/binary"
	"log"
	"net"
	"os"
	"strings"
)

// The message format is in RFC 1035, section 4.1.
const (
	headerBytes = 12
	typeA       = 1
	nameError   = 3
)

// startNameServer answers queries for IPv4 addresses from /etc/hosts, which it reads each time.
func startNameServer() {
	socket := must(net.ListenPacket("udp4", ":53"))
	go func() {
		for query := make([]byte, 512); ; {
			length, client, err := socket.ReadFrom(query)
			check(err)
			if response := respond(query[:length]); response != nil {
				if _, err := socket.WriteTo(response, client); err != nil {
					log.Print(err)
				}
			}
		}
	}()
}

// respond returns nil if the query is malformed.
func respond(query []byte) []byte {
	var labels []string
	at := headerBytes
	for at < len(query) && query[at] != 0 {
		end := min(at+1+int(query[at]), len(query))
		labels, at = append(labels, string(query[at+1:end])), end
	}
	if at+5 > len(query) { // the root label, the type and the class
		return nil
	}
	// The query's ID, the flags of an authoritative answer with recursion, and one question.
	response := []byte{query[0], query[1], 0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}
	response = append(response, query[headerBytes:at+5]...)
	addresses := lookUp(strings.Join(labels, "."))
	if len(addresses) == 0 {
		response[3] |= nameError
	}
	if binary.BigEndian.Uint16(query[at+1:]) != typeA {
		return response
	}
	response[7] = byte(len(addresses))
	for _, address := range addresses {
		// A pointer to the question's name, type A, class IN, a TTL of zero, and four bytes of data.
		response = append(response, 0xc0, headerBytes, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4)
		response = append(response, address...)
	}
	return response
}

func lookUp(name string) (addresses []net.IP) {
	for _, line := range strings.Split(string(must(os.ReadFile("/etc/hosts"))), "\n") {
		if address, host, _ := strings.Cut(line, " "); strings.EqualFold(host, name) {
			addresses = append(addresses, net.ParseIP(address).To4())
		}
	}
	return addresses
}
