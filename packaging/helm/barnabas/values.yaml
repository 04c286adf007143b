# The manual's page docs/kubernetes.md has the steps. A value that is marked "fixed" is chosen at the
# install, and an upgrade that changes it fails. values-production.yaml and values-development.yaml
# are starting points.

image:
  # Required: where you have pushed the minimal image, such as registry.example.com/barnabas.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
# A list of {name: SECRET}.
imagePullSecrets: []

# Replaces "barnabas" in the names and in the label app.kubernetes.io/name (fixed). A second alias
# of this chart in one release needs it.
nameOverride: ""
# The brokers' name, and the prefix of all other names (fixed). The default is RELEASE-barnabas, or
# the release's name if that contains "barnabas".
fullnameOverride: ""
# The DNS domain of the Kubernetes cluster (fixed).
clusterDomain: cluster.local

# Labels for all objects and pods.
commonLabels: {}

# The service account of all pods. They do not use Kubernetes' API, so they mount no token for it.
serviceAccount:
  create: false
  # Without a name, a created account has the brokers' name, and otherwise the namespace's default
  # account applies.
  name: ""
  annotations: {}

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
  # One of the following:
  #   zone       the pod's label topology.kubernetes.io/zone, which Kubernetes sets from 1.35 on
  #   none       no racks
  #   [a, b, c]  one entry for each broker, in the order of their ids; this does not place the pods
  racks: zone
  # The log directory's path within the volume (fixed). The volumes of Bitnami's chart have "data".
  logDirectory: logs
  # How long a restarted broker must be ready before a rolling update stops the next one.
  minReadySeconds: 0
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
  podLabels: {}
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  affinity: {}
  # A constraint without a labelSelector gets one for these pods. The default is only a preference,
  # so that a cluster with few nodes can run all pods.
  topologySpreadConstraints:
    - {topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}
  # These have the form of a container's env and volumeMounts, and of a pod's volumes.
  extraEnv: []
  extraVolumeMounts: []
  extraVolumes: []

# A listener on port 9093, with the same TLS and SASL as port 9092. Each broker advertises its own
# ClusterIP Service NAME-N-stable there, which keeps its address in a restart. Clients bootstrap
# from the Service NAME-bootstrap. A stopped broker's pod stays for 5 seconds to refuse connections.
stableAddresses:
  enabled: false

# A listener for clients outside Kubernetes.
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
  # Load balancers need these ranges, a login, or the securityProtocol PLAINTEXT written out.
  loadBalancerSourceRanges: []
  # PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL. The default is the protocol inside Kubernetes, with
  # TLS if the Secret below is named. The chart refuses a listener that is weaker than the inside one.
  securityProtocol: ""
  # The defaults are the values of the section tls. This Secret needs ca.crt only for clientAuth.
  tls:
    existingSecret: ""
    clientAuth: ""

tls:
  # A Secret with the PEM files tls.crt, tls.key and ca.crt. It turns on TLS for all listeners and
  # the console. Whether TLS is on is fixed. A renewed certificate needs no restart.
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
  # An existing Apache ZooKeeper, as HOST:PORT,...[/CHROOT] (fixed). Without this or apache.enabled,
  # the chart runs the embedded ZooKeeper, which is for trials.
  connect: ""
  # A Secret with the key jaas.conf, which SASL and ACLs require. The file has the section Client,
  # for the chart's own servers also Server, and with apache.enabled also QuorumServer and
  # QuorumLearner. It turns on zookeeper.set.acl, which is fixed.
  existingSecret: ""
  apache:
    # Runs an ensemble of Apache ZooKeeper (fixed).
    enabled: false
    # The official image, or a copy of it.
    image:
      repository: docker.io/library/zookeeper
      tag: "3.8.6"
      pullPolicy: IfNotPresent
    # 1, 3 or 5 (fixed).
    replicas: 3
    # The other servers may have a restarted server's previous address for this long.
    minReadySeconds: 30
    persistence:
      size: 10Gi
      storageClass: ""
    # The heap may take 60% of the memory limit.
    resources:
      requests:
        cpu: 250m
        memory: 1Gi
      limits:
        memory: 1Gi
    # These are as for the brokers.
    podAnnotations: {}
    podLabels: {}
    priorityClassName: ""
    nodeSelector: {}
    tolerations: []
    affinity: {}
    topologySpreadConstraints:
      - {topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}
    extraEnv: []
    extraVolumeMounts: []
    extraVolumes: []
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
    podLabels: {}
    priorityClassName: ""
    nodeSelector: {}
    tolerations: []
    affinity: {}
    topologySpreadConstraints:
      - {topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}
    extraEnv: []
    extraVolumeMounts: []
    extraVolumes: []

# Only the brokers and the console may reach the chart's ZooKeeper. This needs a network plug-in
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
  podLabels: {}
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  affinity: {}
  extraEnv: []
  extraVolumeMounts: []
  extraVolumes: []

# These need the Prometheus operator.
monitoring:
  podMonitor: false
  # The shipped alerts and, with podMonitor, an alert for this release's missing brokers.
  prometheusRule: false
  # The shipped alerts cover every cluster that Prometheus scrapes, so one release of them is enough.
  sharedAlerts: true
  # The labels by which your Prometheus selects these objects.
  labels: {}
