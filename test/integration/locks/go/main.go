// hold ADDRESS KEY N COMMAND...: runs the command while it holds Consul's Lock, or for N above 1 its Semaphore.
package main

import (
	"log"
	"os"
	"os/exec"
	"strconv"

	"github.com/hashicorp/consul/api"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	client := must(api.NewClient(&api.Config{Address: os.Args[1]}))
	var lost <-chan struct{}
	if key, limit := os.Args[2], must(strconv.Atoi(os.Args[3])); limit == 1 {
		lost = must(must(client.LockKey(key)).Lock(nil))
	} else {
		lost = must(must(client.SemaphorePrefix(key, limit)).Acquire(nil))
	}
	command := exec.Command(os.Args[4], os.Args[5:]...)
	must(command, command.Start())
	<-lost
	must(command, command.Process.Kill())
	log.Print("lost: ", command.Wait())
}
