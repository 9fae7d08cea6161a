package main

import (
	"encoding/binary"
	"regexp"
	"syscall"
	"time"
)

const (
	clientPort = 2379
	// After an IPv4 header without options, and the source port.
	destinationPortOffset = 22
	packetBytes           = 2048
)

// capture reports each JSON request that travels to a member in plain text. It runs in the namespace of the
// site's switch, so it also sees the packets that a member then drops.
func capture() {
	allProtocols := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, syscall.ETH_P_ALL))
	socket := must(syscall.Socket(syscall.AF_PACKET, syscall.SOCK_DGRAM, int(allProtocols)))
	check(syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_RCVBUFFORCE, 16<<20))
	check(syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_TIMESTAMP, 1))
	check(syscall.AttachLsf(socket, []syscall.SockFilter{
		{Code: syscall.BPF_LD | syscall.BPF_H | syscall.BPF_ABS, K: destinationPortOffset},
		{Code: syscall.BPF_JMP | syscall.BPF_JEQ | syscall.BPF_K, K: clientPort, Jf: 1},
		{Code: syscall.BPF_RET | syscall.BPF_K, K: packetBytes},
		{Code: syscall.BPF_RET | syscall.BPF_K, K: 0},
	}))
	observation{}.report("ready")
	header := regexp.MustCompile(requestHeader + `: (\S+)`)
	packet, control := make([]byte, packetBytes), make([]byte, 64)
	for {
		length, controlLength, _, _, err := syscall.Recvmsg(socket, packet, control, 0)
		if err == syscall.EINTR {
			continue
		}
		check(err)
		if match := header.FindSubmatch(packet[:length]); match != nil {
			observation{Request: string(match[1])}.reportAt(arrival(control[:controlLength]), "forwarded")
		}
	}
}

// arrival returns the kernel's timestamp, because on a busy machine this process reads a packet much later.
func arrival(control []byte) time.Time {
	var at syscall.Timeval
	must(binary.Decode(must(syscall.ParseSocketControlMessage(control))[0].Data, binary.NativeEndian, &at))
	return time.Unix(at.Unix())
}
