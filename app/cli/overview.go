package cli

// overview is the output of --help. It fits a screen; `barnabas help` has a line for every command.
const overview = `barnabas - a Kafka broker in ZooKeeper mode, and its tools

USAGE: barnabas COMMAND [options] [--bootstrap-server HOST:PORT]

Run       quickstart             a cluster with its web console on this machine
          broker, console        run, list or drain brokers; the web console
Use       topic, group           list, describe and change topics and groups
          produce, consume       write and read records
Check     health, doctor         what is wrong, and the commands that fix it
          top, disk, client      traffic, disk usage, what each client does
Change    plan, reassign, elect  move replicas and leaders
          config, quota          change configs and limit clients
          acl, user              ACLs and SCRAM users
          export, diff, apply    keep topics, ACLs and quotas in files
Protect   backup, mirror         copy a cluster to S3 or to a second site
          migrate                check a Kafka cluster before you replace it
Repair    log, unreferenced      damaged logs; data that no topic refers to
          zk, recover            read znodes; rebuild a lost ZooKeeper
Other     zookeeper, container, context, completion, version

Kafka's scripts, such as kafka-topics, are commands too, with their options.

'barnabas help' lists all commands. 'barnabas help COMMAND' has the options.
`
