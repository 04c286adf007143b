package cli

import (
	"fmt"
	"os"
	"os/signal"
	"runtime/pprof"
	"sync"
	"syscall"
	"time"
)

// dumpStacksOnQuit makes SIGQUIT print the stacks of all goroutines to standard error. The process
// goes on, as a JVM does: kill -3 is how Kafka's operators take a thread dump.
var dumpStacksOnQuit = sync.OnceFunc(func() {
	quit := make(chan os.Signal, 1)
	signal.Notify(quit, syscall.SIGQUIT)
	go func() {
		const asInAPanic = 2
		for range quit {
			fmt.Fprintf(os.Stderr, "%s\nFull thread dump of Barnabas, process %d:\n\n", time.Now().Format(time.DateTime), os.Getpid())
			_ = pprof.Lookup("goroutine").WriteTo(os.Stderr, asInAPanic) // standard error may be closed
			fmt.Fprintln(os.Stderr)
		}
	}()
})
