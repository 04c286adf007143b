{{- if not .Values.zookeeper.connect }}
{{- $name := print (include "barnabas.fullname" .) "-zookeeper" }}
{{- $component := list . "zookeeper" }}
{{- $files := list . "zookeeper" }}
{{- $values := .Values.zookeeper.embedded -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "barnabas.labels" $component | nindent 4 }}
spec:
  clusterIP: None
  # No server is ready until a majority have found each other.
  publishNotReadyAddresses: true
  selector: {{- include "barnabas.selectorLabels" $component | nindent 4 }}
  ports:
    - {name: client, port: 2181, targetPort: client}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "barnabas.labels" $component | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "barnabas.selectorLabels" $component | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "barnabas.labels" $component | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $values.replicas }}
  # The ordinal is the server's id, and 0 is no valid id.
  ordinals:
    start: 1
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "barnabas.selectorLabels" $component | nindent 6 }}
  template:
    metadata:
      labels: {{- include "barnabas.selectorLabels" $component | nindent 8 }}
      {{- with $values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "barnabas.pod" (list . $values) | nindent 6 }}
      {{- include "barnabas.spread" $component | nindent 6 }}
      containers:
        - name: zookeeper
          {{- include "barnabas.container" (list . $values) | nindent 10 }}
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
            {{- include "barnabas.zookeeperLoginEnv" . | nindent 12 }}
          ports:
            - {name: client, containerPort: 2181}
            - {name: quorum, containerPort: 2888}
            - {name: election, containerPort: 3888}
          readinessProbe:
            exec:
              command: [/barnabas, container, probe]
            timeoutSeconds: 10
          volumeMounts:
            - {name: data, mountPath: /var/lib/barnabas}
            {{- include "barnabas.mounts" $files | nindent 12 }}
      volumes: {{- include "barnabas.volumes" $files | nindent 8 }}
  {{- include "barnabas.claim" $values.persistence | nindent 2 }}
{{- end }}
