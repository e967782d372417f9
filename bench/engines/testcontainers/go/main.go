// Command go runs an image with the Kafka module of Testcontainers for Go. ../../testcontainers_test.go describes the drivers.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/modules/kafka"
	"github.com/testcontainers/testcontainers-go/network"
)

func main() {
	ctx := context.Background()
	image := os.Args[1]
	mode := os.Args[2]
	var container *kafka.KafkaContainer
	if mode == "network" {
		own := must(network.New(ctx))
		defer func() { check(own.Remove(ctx)) }()
		container = must(kafka.Run(ctx, image, network.WithNetwork([]string{"kafka"}, own)))
	} else {
		container = must(kafka.Run(ctx, image))
	}
	fmt.Println("ready", container.GetContainerID(), must(container.Brokers(ctx))[0])
	must(io.ReadAll(os.Stdin))
	check(testcontainers.TerminateContainer(container))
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
