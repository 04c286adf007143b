# The manual's page docs/kubernetes.md has the steps. A value that is marked "fixed" is chosen at the
# install, and an upgrade that changes it fails.

image:
  # Required: where you have pushed the minimal image, such as registry.example.com/barnabas.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
# A list of {name: SECRET}.
imagePullSecrets: []

# The brokers' name, and the prefix of all other names (fixed). The default is RELEASE-barnabas, or
# the release's name if that contains "barnabas".
fullnameOverride: ""
# The DNS domain of the Kubernetes cluster (fixed).
clusterDomain: cluster.local

# This applies to all pods. Set the ids to null where the platform assigns them.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

brokers:
  # The pod NAME-N is the broker with id N. Drain the last broker before you lower this number.
  replicas: 3
  # Broker configs by their Kafka names. The chart refuses those that it sets from other values.
  config:
    default.replication.factor: 3
    min.insync.replicas: 2
    offsets.topic.replication.factor: 3
    transaction.state.log.replication.factor: 3
    transaction.state.log.min.isr: 2
  # A Secret that is mounted at /etc/barnabas/secrets. A config can name one of its files, or take
  # a file's content as ${dir:/etc/barnabas/secrets:KEY}.
  existingSecret: ""
  # With OnDelete, an upgrade restarts no broker, and you delete the pods one at a time.
  updateStrategy: RollingUpdate
  # The time for a controlled shutdown.
  terminationGracePeriodSeconds: 300
  # All volumes' sizes and classes are fixed. Without a class, the cluster's default applies.
  persistence:
    size: 100Gi
    storageClass: ""
  # A broker sizes its buffers by the memory limit, which also bounds its page cache.
  resources:
    requests:
      cpu: 500m
      memory: 1Gi
    limits:
      memory: 2Gi
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# A second listener, for clients outside Kubernetes. It has the same TLS and SASL as the first.
external:
  # One entry for each broker, in the order of their ids, with the address that the broker
  # advertises. Each broker gets a Service NAME-N-external. Further entries wait for new brokers.
  #   - host: kafka0.example.com
  #     port: 9094
  #     nodePort: 30094   # optional; with the type NodePort, the default is the port
  #     annotations: {}   # optional, for the Service
  addresses: []
  # LoadBalancer, NodePort, or ClusterIP behind a TCP proxy of your own.
  serviceType: LoadBalancer
  loadBalancerSourceRanges: []

tls:
  # A Secret with the PEM files tls.crt, tls.key and ca.crt. It turns on TLS for all listeners and
  # the console. Whether TLS is on is fixed.
  existingSecret: ""
  # With "required", clients need a certificate that ca.crt has signed.
  clientAuth: none

sasl:
  # A Secret with the keys username and password, which must have no quote, backslash or line break.
  # It turns on SCRAM for all listeners. The brokers create this user, and they, the console and
  # the test log in as it. Whether SASL is on is fixed.
  existingSecret: ""

acls:
  # ACLs need SASL or client certificates.
  enabled: false
  # Principals such as User:alice. The user of sasl.existingSecret is always a super user. Without
  # SASL, list the subject of tls.crt here, such as User:CN=barnabas.
  superUsers: []

zookeeper:
  # An existing Apache ZooKeeper, as HOST:PORT,...[/CHROOT], which production needs. Without it, the
  # chart runs the embedded ZooKeeper (fixed).
  connect: ""
  # A Secret with the key jaas.conf, which SASL and ACLs require. The file has the section Client,
  # and for the embedded ZooKeeper also Server. It turns on zookeeper.set.acl, which is fixed.
  existingSecret: ""
  embedded:
    # The embedded servers do not authenticate each other, so only the NetworkPolicy protects
    # their ports. Set this to use them with SASL or ACLs all the same.
    allowUnauthenticatedPeers: false
    # 1, 3 or 5 (fixed).
    replicas: 3
    persistence:
      size: 2Gi
      storageClass: ""
    resources:
      requests:
        cpu: 100m
        memory: 128Mi
      limits:
        memory: 512Mi
    podAnnotations: {}
    nodeSelector: {}
    tolerations: []
    affinity: {}

# Only the brokers and the console may reach the embedded ZooKeeper. This needs a network plug-in
# that enforces NetworkPolicies.
networkPolicy:
  enabled: true

console:
  enabled: true
  # A Secret with the key users, which SASL and ACLs require. `barnabas console hash-password`
  # prints its lines. Without users, the console is read-only, and hides records, ACLs and znodes.
  existingSecret: ""
  # The volume holds the history and the reassignment plans.
  persistence:
    size: 1Gi
    storageClass: ""
  resources:
    requests:
      cpu: 50m
      memory: 128Mi
    limits:
      memory: 512Mi
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# These need the Prometheus operator.
monitoring:
  podMonitor: false
  # The shipped alerts. They cover every cluster that Prometheus scrapes, so one release is enough.
  prometheusRule: false
  # The labels by which your Prometheus selects both objects.
  labels: {}
