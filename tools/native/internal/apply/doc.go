// Package apply has `barnabas export`, `barnabas diff` and `barnabas apply`. Package definitions
// decides; this one reads the files and the cluster, and sends the requests.
package apply
