# Brokers on the volumes, certificates and configs of Strimzi's cluster my-cluster; see docs/images.md.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: my-cluster-kafka} # so that pods and volume claims keep their names
spec:
  serviceName: my-cluster-kafka-brokers
  replicas: 0 # raise it by one for each of Strimzi's pods that you have deleted
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: my-cluster-barnabas}}
  template:
    metadata:
      labels: {app: my-cluster-barnabas, strimzi.io/cluster: my-cluster, strimzi.io/kind: Kafka, strimzi.io/name: my-cluster-kafka}
    spec:
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsUser: 1001 # this and fsGroup as in Strimzi's pods; copy yours
        fsGroup: 0
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: kafka
          image: barnabas:compatible # push it to your registry, and name it here
          command: [bash, -ec]
          args:
            - |
              mkdir -p /tmp/kafka && cd /tmp/kafka && rm -f ./*.p12
              export CERTS_STORE_PASSWORD="$RANDOM$RANDOM$RANDOM$RANDOM"
              openssl pkcs12 -export -in "/brokers/$HOSTNAME.crt" -inkey "/brokers/$HOSTNAME.key" \
                -passout env:CERTS_STORE_PASSWORD -out cluster.keystore.p12
              for ca in cluster clients; do
                for crt in "/$ca-ca"/*.crt; do
                  keytool -importcert -noprompt -file "$crt" -keystore "$ca.truststore.p12" -storepass "$CERTS_STORE_PASSWORD"
                done
              done
              exec barnabas container start "/config/$HOSTNAME"
          readinessProbe: {exec: {command: [barnabas, container, probe, --in-sync]}, timeoutSeconds: 10}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: config, mountPath: /config}
            - {name: brokers, mountPath: /brokers}
            - {name: cluster-ca, mountPath: /cluster-ca}
            - {name: clients-ca, mountPath: /clients-ca}
      volumes:
        - {name: brokers, secret: {secretName: my-cluster-kafka-brokers}}
        - {name: cluster-ca, secret: {secretName: my-cluster-cluster-ca-cert}}
        - {name: clients-ca, secret: {secretName: my-cluster-clients-ca-cert}}
        - name: config
          projected:
            sources: # one for each broker
              - configMap: {name: my-cluster-kafka-0, items: [{key: server.config, path: my-cluster-kafka-0}]}
              - configMap: {name: my-cluster-kafka-1, items: [{key: server.config, path: my-cluster-kafka-1}]}
              - configMap: {name: my-cluster-kafka-2, items: [{key: server.config, path: my-cluster-kafka-2}]}
  volumeClaimTemplates: # the claims exist; with JBOD, name them data-0 and so on, at /var/lib/kafka/data-0
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Gi}}}
