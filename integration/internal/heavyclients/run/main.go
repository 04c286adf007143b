// Command run runs loads of package heavyclients at once, and prints the result as JSON.
//
//	run -b HOST:PORT [-pid PID] together|LOAD...
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"barnabas/integration/internal/heavyclients"
)

func main() {
	var cfg heavyclients.Config
	flag.StringVar(&cfg.Addr, "b", "", "the address of the broker that gets the load")
	id := flag.Int("id", 0, "its broker id")
	other := flag.Int("other", 1, "the id of the cluster's other broker")
	flag.IntVar(&cfg.PID, "pid", 0, "its process, whose memory is measured")
	flag.BoolVar(&cfg.TLS, "tls", false, "speak TLS, and believe any certificate")
	flag.Float64Var(&cfg.Scale, "scale", 1, "factor for the numbers of clients and partitions")
	flag.DurationVar(&cfg.Duration, "dur", 15*time.Second, "length of the loads that have no end of their own")
	flag.DurationVar(&cfg.Patience, "patience", 2*time.Minute, "limit for each request")
	flag.Parse()
	cfg.ID = int32(*id)
	cfg.OtherID = int32(*other)
	names := flag.Args()
	if at := slices.Index(names, "together"); at >= 0 {
		names = slices.Replace(names, at, at+1, heavyclients.Together...)
	}
	result, err := heavyclients.Run(cfg, names...)
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(result)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
