// Command helper does the jobs in a network namespace that Node.js has no system calls for, or
// that must go on while the test's event loop is busy. Each job prints a line once it is ready,
// and ends when its standard input is closed.
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"
)

func main() {
	log.SetFlags(0)
	switch job, args := os.Args[1], os.Args[2:]; job {
	case "hold": // keeps its namespaces alive
	case "cable":
		startCable(args[0], args[1], args[2])
	case "listen":
		listenAndExec(args[0], args[1:])
	case "forward":
		startForwarding(args[0])
	case "names":
		startNameServer()
	case "resolve": // prints the outcome instead, and ends
		fmt.Println(resolve(args[0]))
		return
	default:
		log.Fatalf("unknown job %q", job)
	}
	fmt.Println("ready")
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
