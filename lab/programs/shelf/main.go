// Command shelf is a small replicated key-value service. See README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("shelf: ")
	err := errors.New("usage: shelf serve | admin | storage | replay | inspect | seed | version")
	if len(os.Args) > 1 {
		switch args := os.Args[2:]; os.Args[1] {
		case "serve":
			err = serve(args)
		case "admin":
			err = admin(args, os.Stdout)
		case "storage":
			err = storage(args, os.Stdout)
		case "replay":
			err = replay(args, os.Stdout)
		case "inspect":
			err = inspect(args, os.Stdout)
		case "seed":
			err = seed(args)
		case "version":
			_, err = fmt.Println(release)
		}
	}
	if err != nil {
		log.Print(err)
		if errors.Is(err, errUnknown) {
			os.Exit(3)
		}
		os.Exit(1)
	}
}

func serve(args []string) error {
	flags := flag.NewFlagSet("serve", flag.ExitOnError)
	var o options
	flags.StringVar(&o.id, "id", os.Getenv("SHELF_ID"), "name of this node, for ever ($SHELF_ID)")
	flags.StringVar(&o.data, "data", os.Getenv("SHELF_DATA"), "data directory ($SHELF_DATA)")
	flags.StringVar(&o.client, "client", os.Getenv("SHELF_CLIENT"), "HOST:PORT for clients ($SHELF_CLIENT)")
	flags.StringVar(&o.peer, "peer", os.Getenv("SHELF_PEER"), "HOST:PORT for other nodes ($SHELF_PEER)")
	flags.StringVar(&o.bootstrap, "bootstrap", os.Getenv("SHELF_BOOTSTRAP"),
		"ID=PEER,... of all first members, ignored if the data directory was used before ($SHELF_BOOTSTRAP)")
	flags.StringVar(&o.lacking, "lacks", os.Getenv("SHELF_LACKS"), "FEATURE,... to disable ($SHELF_LACKS)")
	flags.Parse(args)
	if o.id == "" || o.data == "" || o.client == "" || o.peer == "" {
		return errors.New("serve needs --id, --data, --client and --peer")
	}
	log.SetPrefix("shelf " + o.id + ": ")
	if exists(o.data, standaloneFile) {
		return serveStandalone(o)
	}
	if o.lacks("learners") && o.bootstrap == "" && !isMember(o.data) {
		if err := awaitFill(o); err != nil {
			return err
		}
	}

	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	listener, err := net.Listen("tcp", o.client)
	if err != nil {
		return err
	}
	n, err := startNode(o)
	if err != nil {
		return err
	}
	server := http.Server{Handler: n.handler()}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	log.Printf("release %s serves clients on %s", release, o.client)
	select {
	case err := <-failed:
		return err
	case <-stop:
	}

	// Acknowledged writes are already on disk, so it is safe to abandon a slow shutdown.
	time.AfterFunc(2*time.Second, func() {
		log.Print("stopped without waiting any longer")
		os.Exit(0)
	})
	n.handOver()
	brief, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
	defer cancel()
	server.Shutdown(brief)
	return n.stop()
}
