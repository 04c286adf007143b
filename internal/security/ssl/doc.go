// Package ssl builds TLS configurations from Kafka's ssl.* configs, for listeners, inter-broker
// connections and clients. It handles key stores in JKS, PKCS12 and PEM (KIP-651), Java's names of
// protocol versions and cipher suites, and principal mapping rules (KIP-371).
package ssl
