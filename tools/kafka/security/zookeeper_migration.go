package security

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"barnabas/config"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
	"barnabas/zkstate"
	"barnabas/zkstate/zkaccess"
)

var securityMigrationOptions = []options.Option{
	{Name: "enable.path.check", Doc: "Do nothing unless all of Kafka's root znodes exist: a missing one may mean that the chroot is wrong."},
	{Name: "help", Doc: "Print this text."},
	{Name: "version", Doc: "Print the version."},
	{Name: "zk-tls-config-file", Arity: options.One, Value: "String: ZooKeeper TLS configuration",
		Doc: "Properties file with zookeeper.ssl.* configs; other properties are ignored."},
	{Name: "zookeeper.acl", Arity: options.One, Value: "String", Doc: "secure: only the brokers' ZooKeeper " +
		"identity may write Kafka's znodes or read those with secrets; unsecure: all clients have full access."},
	{Name: "zookeeper.connect", Arity: options.One, Value: "String",
		Doc: "ZooKeeper servers as host:port, separated by commas, with an optional chroot. Default: localhost:2181."},
	{Name: "zookeeper.connection.timeout", Arity: options.One, Value: "Integer", Doc: "How long to wait for ZooKeeper, in milliseconds. Default: 30000."},
	{Name: "zookeeper.session.timeout", Arity: options.One, Value: "Integer", Doc: "Timeout of the session, in milliseconds. Default: 30000."},
}

// SecurityMigration is zookeeper-security-migration: it sets on Kafka's znodes the ACLs that
// zookeeper.set.acl gives new ones, or opens them again.
func SecurityMigration(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "kafka.admin.ZkSecurityMigrator", Options: securityMigrationOptions,
		OnParseError: cli.AsException, Stdout: stdout, Stderr: stderr,
		Intro: "ZooKeeper Migration Tool Help. This tool updates the ACLs of znodes as part of the process of setting up ZooKeeper authentication."}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	code, err := migrateSecurity(cmd, set)
	if err != nil {
		fmt.Fprint(cmd.Stderr, cli.StackTrace(err)) // caught and printed by Kafka's tool
		return 1
	}
	return code
}

func migrateSecurity(cmd cli.Command, set *options.Set) (code int, err error) {
	tlsFile, err := set.Value("zk-tls-config-file")
	if err != nil {
		return 0, err
	}
	javaOptions := zkaccess.JavaOptions()
	access, err := zkaccess.Read(tlsFile, "", javaOptions)
	if err != nil {
		return 0, err
	}
	if !access.Known() {
		if file := config.LoginFile(javaOptions); file != "" {
			fmt.Fprintf(cmd.Stdout, "ERROR: Security isn't enabled, most likely the file isn't set properly: %s\n", file)
		} else {
			fmt.Fprintln(cmd.Stderr, "ERROR: No JAAS configuration file has been specified and no TLS "+
				"client certificate has been specified. Please make sure that you set the system property "+
				"java.security.auth.login.config or provide a ZooKeeper client TLS configuration via "+
				"--zk-tls-config-file <filename> identifying at least zookeeper.ssl.client.enable, "+
				"zookeeper.clientCnxnSocket, and zookeeper.ssl.keystore.location")
		}
		return 0, &cli.ArgumentError{Reason: "Incorrect configuration"}
	}
	acl, err := set.Value("zookeeper.acl")
	if err != nil {
		return 0, err
	}
	if acl != "secure" && acl != "unsecure" {
		return cmd.Usage(cmd.Intro), nil
	}
	servers, err := set.Value("zookeeper.connect")
	if err != nil {
		return 0, err
	}
	if servers == "" {
		servers = "localhost:2181"
	}
	session, err := set.Int("zookeeper.session.timeout", connect.ZooKeeperTimeout.Milliseconds())
	if err != nil {
		return 0, err
	}
	connection, err := set.Int("zookeeper.connection.timeout", connect.ZooKeeperTimeout.Milliseconds())
	if err != nil {
		return 0, err
	}
	zk, err := connect.OpenZooKeeper(servers, access, acl == "secure", time.Duration(session)*time.Millisecond, time.Duration(connection)*time.Millisecond)
	if err != nil {
		return 0, err
	}
	defer zk.Close()
	return resetACLs(cmd, zk, set.Has("enable.path.check"))
}

func resetACLs(cmd cli.Command, zk *zkstate.Client, onlyWhole bool) (code int, err error) {
	ctx := context.Background() // no timeout: large trees take long, and a session expiry ends it
	missing, err := zk.MissingSecureRoots(ctx)
	if err != nil {
		return 0, err
	}
	if len(missing) > 0 {
		fmt.Fprintf(cmd.Stdout, "Warning: The following secure root paths do not exist in ZooKeeper: %s\n", strings.Join(missing, ","))
		fmt.Fprintln(cmd.Stdout, "That might be due to an incorrect chroot is specified when executing the command.")
		if onlyWhole {
			fmt.Fprintln(cmd.Stdout, "Exit the command.")
			return 1, nil
		}
	}
	return 0, zk.ResetACLs(ctx)
}
