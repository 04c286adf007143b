package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"barnabas/app/standalone"
	"barnabas/config"
	"barnabas/config/textfile"
	"barnabas/internal/base/preflight"
)

// checkTimeout bounds the logins to Kerberos and to an OAuth issuer.
const checkTimeout = time.Minute

// cutCheck takes --check from the arguments behind the config file, which the flag parser does not
// read.
func cutCheck(args []string) (rest []string, found bool) {
	rest = slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == "--check" })
	return rest, len(rest) < len(args)
}

// checkBroker is broker --check. Like a start, it exits with 1 if the config is refused.
func checkBroker(ctx context.Context, w io.Writer, path string, overrides []string) error {
	set, err := config.Read(path, overrides)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	mistakes := config.PrepareStart(set)
	values, refused := config.Examine(set)
	r := &preflight.Report{}
	for _, err := range slices.Concat(mistakes, refused) {
		r.Refuse(preflight.Config, err)
	}
	logIgnoredConfigs(values, r.Log(preflight.Config))
	r.Problems = append(r.Problems, standalone.Check(ctx, values, nil).Problems...)
	for _, level := range []preflight.Level{preflight.Refused, preflight.Warning, preflight.Info} {
		for _, p := range r.Problems {
			if p.Level == level {
				fmt.Fprintf(w, "%s: %s\n", level, textfile.Screenful(p.Text))
			}
		}
	}
	fmt.Fprintln(w, "Not checked: whether the ports are free, and what needs the cluster: ZooKeeper's login, the cluster id, dynamic configs, "+
		"the other brokers' protocol version. `barnabas migrate check --config FILE` checks the cluster.")
	if r.Has(preflight.Refused) {
		fmt.Fprintln(w, "The broker would not start.")
		return exitCode(1)
	}
	fmt.Fprintln(w, "The config is valid.")
	return nil
}
