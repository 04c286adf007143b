{{/* Writes a map as a properties file. toJson writes a million as 1000000, and not as 1e+06. */}}
{{- define "barnabas.properties" -}}
{{- range $name, $value := . }}
{{- if kindIs "string" $value }}
{{ $name }}={{ trim $value | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{- else if not (kindIs "invalid" $value) }}
{{ $name }}={{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* The files refer to the mounted Secrets, so the ConfigMap holds no secret. */}}
{{- define "barnabas.providers" -}}
config.providers=dir,file
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
{{- end }}

{{- define "barnabas.trustStore" -}}
ssl.truststore.type=PEM
ssl.truststore.location=/etc/barnabas/tls/ca.crt
{{- end }}

{{- define "barnabas.keyStore" -}}
ssl.keystore.type=PEM
ssl.keystore.key=${dir:/etc/barnabas/tls:tls.key}
ssl.keystore.certificate.chain=${dir:/etc/barnabas/tls:tls.crt}
{{- end }}

{{- define "barnabas.login" -}}
org.apache.kafka.common.security.scram.ScramLoginModule required username="${dir:/etc/barnabas/sasl:username}" password="${dir:/etc/barnabas/sasl:password}";
{{- end }}

{{/* Nothing here depends on brokers.replicas, so that scaling restarts no broker. */}}
{{- define "barnabas.serverProperties" -}}
{{- $protocol := include "barnabas.protocol" . -}}
{{ include "barnabas.providers" . }}
log.dirs=/var/lib/barnabas/logs
zookeeper.connect={{ include "barnabas.zookeeperConnect" . }}
barnabas.metrics.listener=:9404
inter.broker.listener.name=INTERNAL
{{- if .Values.external.addresses }}
listeners=INTERNAL://:9092,EXTERNAL://:9094
listener.security.protocol.map=INTERNAL:{{ $protocol }},EXTERNAL:{{ $protocol }}
{{- else }}
listeners=INTERNAL://:9092
listener.security.protocol.map=INTERNAL:{{ $protocol }}
{{- end }}
{{- if .Values.zookeeper.existingSecret }}
zookeeper.set.acl=true
{{- end }}
{{- if .Values.tls.existingSecret }}
{{ include "barnabas.keyStore" . }}
{{ include "barnabas.trustStore" . }}
{{- end }}
{{- range ternary (list "internal") (list "internal" "external") (empty .Values.external.addresses) }}
{{- if eq $.Values.tls.clientAuth "required" }}
{{- /* A SASL_SSL listener ignores this config without the prefix. */}}
listener.name.{{ . }}.ssl.client.auth=required
{{- end }}
{{- if $.Values.sasl.existingSecret }}
listener.name.{{ . }}.scram-sha-256.sasl.jaas.config={{ include "barnabas.login" $ }}
listener.name.{{ . }}.scram-sha-512.sasl.jaas.config={{ include "barnabas.login" $ }}
{{- end }}
{{- end }}
{{- $superUsers := .Values.acls.superUsers }}
{{- if .Values.sasl.existingSecret }}
{{- $superUsers = prepend $superUsers "User:${dir:/etc/barnabas/sasl:username}" }}
sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
{{- end }}
{{- if .Values.acls.enabled }}
authorizer.class.name=kafka.security.authorizer.AclAuthorizer
{{- include "barnabas.properties" (dict "super.users" (join ";" $superUsers)) }}
{{- end }}
{{- end }}

{{- define "barnabas.clientProperties" -}}
{{ include "barnabas.providers" . }}
security.protocol={{ include "barnabas.protocol" . }}
{{- if .Values.tls.existingSecret }}
{{ include "barnabas.trustStore" . }}
{{- end }}
{{- if eq .Values.tls.clientAuth "required" }}
{{ include "barnabas.keyStore" . }}
{{- end }}
{{- if .Values.sasl.existingSecret }}
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config={{ include "barnabas.login" . }}
{{- end }}
{{- end }}
