{{/*
A StatefulSet's name may have 52 characters, and "-zookeeper" takes 10 of them. A hash keeps
shortened names apart.
*/}}
{{- define "barnabas.fullname" -}}
{{- $name := ternary .Release.Name (print .Release.Name "-barnabas") (contains "barnabas" .Release.Name) -}}
{{- if gt (len $name) 42 -}}
{{- $name = print (trunc 35 $name | trimSuffix "-") "-" (sha256sum $name | trunc 6) -}}
{{- end -}}
{{- .Values.fullnameOverride | default $name -}}
{{- end }}

{{/* These two take a list of the root context and a component's name. */}}
{{- define "barnabas.selectorLabels" -}}
app.kubernetes.io/name: barnabas
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "barnabas.labels" -}}
{{- $ := first . -}}
{{ include "barnabas.selectorLabels" . }}
app.kubernetes.io/version: {{ $.Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ $.Release.Service }}
helm.sh/chart: {{ print $.Chart.Name "-" $.Chart.Version | replace "+" "_" }}
{{- end }}

{{- define "barnabas.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "barnabas.bootstrap" -}}
{{ include "barnabas.fullname" . }}.{{ include "barnabas.domain" . }}:9092
{{- end }}

{{/* The host names of the embedded ZooKeeper servers, separated by spaces. */}}
{{- define "barnabas.zookeeperHosts" -}}
{{- $name := print (include "barnabas.fullname" .) "-zookeeper" -}}
{{- $hosts := list -}}
{{- range until (int .Values.zookeeper.embedded.replicas) -}}
{{- $hosts = append $hosts (printf "%s-%d.%s.%s" $name (add1 .) $name (include "barnabas.domain" $)) -}}
{{- end -}}
{{- join " " $hosts -}}
{{- end }}

{{- define "barnabas.zookeeperConnect" -}}
{{- if .Values.zookeeper.connect -}}
{{ .Values.zookeeper.connect }}
{{- else -}}
{{ include "barnabas.zookeeperHosts" . | replace " " ":2181," }}:2181
{{- end -}}
{{- end }}

{{- define "barnabas.protocol" -}}
{{ if .Values.sasl.existingSecret }}SASL_{{ end }}{{ if .Values.tls.existingSecret }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}
