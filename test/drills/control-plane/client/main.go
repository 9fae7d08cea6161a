// This program is the Kubernetes client of the control-plane drill. It runs a client-go informer on the ConfigMaps of one
// namespace, and a writer that changes them. It reads one command per line (write, pause, report), answers each with a
// report as one line of JSON, and exits when its standard input is closed.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"

	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"
)

type report struct {
	Informer informerReport `json:"informer"`
	Writer   writerReport   `json:"writer"`
}

func main() {
	kubeconfig := flag.String("kubeconfig", "", "path of the kubeconfig file")
	namespace := flag.String("namespace", "", "namespace of the ConfigMaps")
	flag.Parse()
	if err := run(context.Background(), *kubeconfig, *namespace); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, kubeconfig, namespace string) error {
	if kubeconfig == "" {
		// Without a file, client-go would fall back to the cluster that this process runs in.
		return fmt.Errorf("--kubeconfig is required")
	}
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	config.QPS = -1 // The writer sets its own pace.
	client, err := corev1.NewForConfig(config)
	if err != nil {
		return err
	}
	informer := startInformer(ctx, client.ConfigMaps(namespace))
	writer := newWriter(client.ConfigMaps(namespace))

	commands := bufio.NewScanner(os.Stdin)
	output := json.NewEncoder(os.Stdout)
	for commands.Scan() {
		switch commands.Text() {
		case "write":
			writer.start(ctx)
		case "pause":
			writer.pause()
		case "report":
		default:
			return fmt.Errorf("unknown command %q", commands.Text())
		}
		if err := output.Encode(report{informer.report(), writer.report()}); err != nil {
			return err
		}
	}
	return commands.Err()
}
