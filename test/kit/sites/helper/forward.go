package main

import (
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"syscall"
)

const listenerVariable = "LISTENER_FD"

// listenAndExec listens on a loopback port and becomes the command, which inherits the socket.
// A socket stays in the namespace where it was created, even if its process enters another.
func listenAndExec(port string, command []string) {
	listener := must(net.Listen("tcp4", "127.0.0.1:"+port))
	file := must(listener.(*net.TCPListener).File())
	inherited := must(syscall.Dup(int(file.Fd()))) // a duplicate is not closed on exec
	env := append(os.Environ(), listenerVariable+"="+strconv.Itoa(inherited))
	check(syscall.Exec(must(exec.LookPath(command[0])), command, env))
}

// startForwarding connects each client of the inherited socket to a loopback port of this namespace.
func startForwarding(port string) {
	fd := must(strconv.Atoi(os.Getenv(listenerVariable)))
	listener := must(net.FileListener(os.NewFile(uintptr(fd), "listener")))
	go func() {
		for {
			go forward(must(listener.Accept()).(*net.TCPConn), "127.0.0.1:"+port)
		}
	}()
}

func forward(client *net.TCPConn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp4", address)
	if err != nil {
		client.SetLinger(0) // a reset is the closest thing to a refusal
		return
	}
	defer server.Close()
	go func() {
		if _, err := io.Copy(server, client); err != nil {
			server.Close()
		} else {
			server.(*net.TCPConn).CloseWrite()
		}
	}()
	if _, err := io.Copy(client, server); err != nil {
		client.SetLinger(0)
	}
}
