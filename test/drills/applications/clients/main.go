// The Go clients of the applications drill. registry.ts describes what they read and print.
//
//	clients resolver provide|consume ADDRESS CREDENTIALS_DIR
//	clients dubbo provide|consume ADDRESS CREDENTIALS_DIR
//	clients go-zero provide|consume CONFIG_FILE
//	clients observe|age ADDRESS CREDENTIALS_DIR
//	clients lookup SERVER NAME
package main

import (
	"fmt"
	"os"
	"strings"
)

const service = "rpc/shop"

type library interface {
	// provide keeps a provider registered.
	provide(name string, ttl int64)
	// consume shows the providers whenever they change.
	consume()
}

func main() {
	switch args := os.Args[2:]; os.Args[1] {
	case "resolver":
		serve(grpcResolver{connect(args[1], args[2])}, args[0])
	case "dubbo":
		serve(dubbo{connect(args[1], args[2])}, args[0])
	case "go-zero":
		serve(loadGoZero(args[1]), args[0])
	case "observe":
		observe(args[0], args[1])
	case "age":
		age(connect(args[0], args[1]))
	case "lookup":
		lookup(args[0], args[1])
	default:
		panic("unknown job")
	}
}

func serve(lib library, role string) {
	if role == "consume" {
		lib.consume()
	}
	for {
		var name string
		var ttl int64
		must(fmt.Scan(&name, &ttl))
		go lib.provide(name, ttl)
	}
}

func show(values []string) { fmt.Println("view", strings.Join(values, " ")) }

// valueOf is the resolver's format. All libraries use it, so that they share one registry.
func valueOf(name string) string { return fmt.Sprintf(`{"Addr":%q}`, name) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
