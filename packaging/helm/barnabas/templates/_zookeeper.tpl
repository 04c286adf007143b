{{/* The fields in which the containers of the two kinds differ. Each ends in the list env. */}}
{{- define "barnabas.embeddedZooKeeper" -}}
readinessProbe:
  exec:
    command: [/barnabas, container, probe]
  timeoutSeconds: 10
args: [container, zookeeper]
env:
  - name: ZOO_MY_ID
    valueFrom:
      fieldRef:
        fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
  - name: ZOO_SERVERS
    value: {{ include "barnabas.zookeeperHosts" . | replace " " ":2888:3888 " }}:2888:3888
  - name: ZOO_DATA_DIR
    value: /var/lib/barnabas/zookeeper
  # A pod's own name may not resolve yet, or still resolve to the previous pod's address.
  - name: ZOO_CFG_EXTRA
    value: >-
      quorumListenOnAllIPs=true
      {{- if .Values.zookeeper.existingSecret }}
      authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider
      sessionRequireClientSASLAuth=true
      {{- end }}
  {{- include "barnabas.zookeeperLoginEnv" . | nindent 2 }}
{{- end }}

{{/*
The official image's entry script writes to /conf, which is read-only here. The command needs only
what the image's Dockerfile provides: Java on the PATH, ZooKeeper's release as the working
directory, and its logback.xml in /conf.
*/}}
{{- define "barnabas.apacheZooKeeper" -}}
command:
  - sh
  - -ec
  - |
    mkdir -p /data/snapshots /data/transactions
    echo "$ZOO_MY_ID" >/data/snapshots/myid
    exec java -cp 'lib/*:/conf' -XX:MaxRAMPercentage=60 -XX:+ExitOnOutOfMemoryError \
      {{- /* FIPS mode forbids DIGEST-MD5, which both logins use. */}}
      -Dzookeeper.fips-mode=false -Dzookeeper.jmx.log4j.disable=true \
      {{- if .Values.zookeeper.existingSecret }}
      -Djava.security.auth.login.config=/etc/barnabas/zookeeper/jaas.conf \
      {{- end }}
      {{- /* As zkServer.sh does. The last value of an option applies. */}}
      $SERVER_JVMFLAGS $JVMFLAGS \
      org.apache.zookeeper.server.quorum.QuorumPeerMain /etc/barnabas/config/zoo.cfg
# A server reports its mode only while it is part of a quorum.
readinessProbe:
  exec:
    command: [sh, -c, "printf srvr | nc -w 5 127.0.0.1 2181 | grep -q '^Mode: '"]
  timeoutSeconds: 10
env:
  - name: ZOO_MY_ID
    valueFrom:
      fieldRef:
        fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
{{- end }}

{{- define "barnabas.zooCfg" -}}
dataDir=/data/snapshots
dataLogDir=/data/transactions
clientPort=2181
tickTime=2000
initLimit=10
syncLimit=5
autopurge.purgeInterval=1
autopurge.snapRetainCount=3
admin.enableServer=false
4lw.commands.whitelist=srvr,mntr,ruok
standaloneEnabled=false
{{- /* A pod's own name may not resolve yet, or still resolve to the previous pod's address. */}}
quorumListenOnAllIPs=true
{{- range $i, $host := include "barnabas.zookeeperHosts" . | splitList " " }}
server.{{ add1 $i }}={{ $host }}:2888:3888
{{- end }}
{{- if .Values.zookeeper.existingSecret }}
authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider
sessionRequireClientSASLAuth=true
quorum.auth.enableSasl=true
quorum.auth.learnerRequireSasl=true
quorum.auth.serverRequireSasl=true
{{- end }}
{{- end }}
