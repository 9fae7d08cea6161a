package main

import (
	"log"
	"syscall"
	"time"
	"unsafe"
)

const (
	mtu = 1500
	// Enough for 1 Gbit/s over 150 ms.
	packetsInFlight = 16384
)

type packet struct {
	due  time.Time
	data []byte
}

// startCable creates two TUN devices and copies the packets of each to the other after a delay.
// It stands in for netem, which many kernels of containers and small virtual machines lack.
func startCable(nearName, farName, oneWay string) {
	delay := must(time.ParseDuration(oneWay))
	near, far := openTun(nearName), openTun(farName)
	go carry(near, far, delay)
	go carry(far, near, delay)
}

func carry(from, to int, delay time.Duration) {
	inFlight := make(chan packet, packetsInFlight)
	go func() {
		for p := range inFlight {
			time.Sleep(time.Until(p.due))
			// EIO means that the device is not up yet, which loses the packet.
			if _, err := syscall.Write(to, p.data); err != syscall.EIO {
				check(err)
			}
		}
	}()
	for {
		buffer := make([]byte, mtu)
		length := must(syscall.Read(from, buffer))
		inFlight <- packet{time.Now().Add(delay), buffer[:length]}
	}
}

func openTun(name string) int {
	fd := must(syscall.Open("/dev/net/tun", syscall.O_RDWR, 0))
	var request struct { // struct ifreq
		name  [syscall.IFNAMSIZ]byte
		flags uint16
		_     [22]byte
	}
	copy(request.name[:], name)
	request.flags = syscall.IFF_TUN | syscall.IFF_NO_PI
	_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(fd), syscall.TUNSETIFF, uintptr(unsafe.Pointer(&request)))
	if errno != 0 {
		log.Fatalf("cannot create the TUN device %s: %v", name, errno)
	}
	return fd
}
