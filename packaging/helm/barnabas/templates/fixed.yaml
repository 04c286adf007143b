{{- /*
Records the values that are chosen at the install, and refuses an upgrade that changes one.

An upgrade must find the record whatever the values are. But two aliases in one release need two
records, so an alias with nameOverride has a record of its own, and an alias looks for both.
*/}}
{{- $usualName := print .Release.Name "-barnabas-fixed" }}
{{- $name := $usualName }}
{{- $record := lookup "v1" "ConfigMap" .Release.Namespace $usualName }}
{{- if ne .Chart.Name "barnabas" }}
{{- $aliasName := print .Release.Name "-barnabas-" (.Chart.Name | lower | replace "_" "-") "-fixed" }}
{{- if .Values.nameOverride }}
{{- $name = $aliasName }}
{{- if not (regexMatch (printf `^%s-\d+\.` .Chart.Name) (dig "metadata" "labels" "helm.sh/chart" "" $record)) }}
{{- $record = dict }}
{{- end }}
{{- end }}
{{- $record = lookup "v1" "ConfigMap" .Release.Namespace $aliasName | default $record }}
{{- end }}

{{- $kind := include "barnabas.zookeeperKind" . }}
{{- $fixed := dict
  "fullnameOverride" (include "barnabas.fullname" .)
  "clusterDomain" .Values.clusterDomain
  "zookeeper.connect" .Values.zookeeper.connect
  "zookeeper.embedded.replicas" (ternary (toString .Values.zookeeper.embedded.replicas) "" (eq $kind "embedded"))
  "zookeeper.existingSecret" (ternary "not set" "set" (empty .Values.zookeeper.existingSecret))
  "tls.existingSecret" (ternary "not set" "set" (empty .Values.tls.existingSecret))
  "sasl.existingSecret" (ternary "not set" "set" (empty .Values.sasl.existingSecret))
}}
{{- $components := dict "brokers" .Values.brokers "zookeeper.embedded" .Values.zookeeper.embedded "console" .Values.console }}
{{- if eq $kind "apache" }}
{{- $_ := set $components "zookeeper.apache" .Values.zookeeper.apache }}
{{- $_ := set $fixed "zookeeper.apache.replicas" (toString .Values.zookeeper.apache.replicas) }}
{{- end }}
{{- range $path, $values := $components }}
{{- range $field, $value := $values.persistence }}
{{- $_ := set $fixed (print $path ".persistence." $field) $value }}
{{- end }}
{{- end }}

{{- /* The record of 1.4.0 lacks these and cannot change, so a value is recorded only if it is not the default. */}}
{{- $defaults := dict "nameOverride" "barnabas" "brokers.logDirectory" "logs" "zookeeper.apache.enabled" "false" }}
{{- $chosen := dict
  "nameOverride" (include "barnabas.name" .)
  "brokers.logDirectory" (include "barnabas.logDirectory" .)
  "zookeeper.apache.enabled" (toString (eq $kind "apache"))
}}
{{- range $value, $default := $defaults }}
{{- if ne $default (get $chosen $value) }}
{{- $_ := set $fixed $value (get $chosen $value) }}
{{- end }}
{{- end }}

{{- if $record.data }}
{{- range $value := concat (keys $defaults | sortAlpha) (keys $fixed | sortAlpha) }}
{{- $installed := dig $value (get $defaults $value) $record.data }}
{{- $wanted := dig $value (get $defaults $value) $fixed }}
{{- if and (or (hasKey $defaults $value) (hasKey $record.data $value)) (ne $installed $wanted) }}
{{- $steps := `"Change a fixed value" in docs/kubernetes.md` }}
{{- if regexMatch `^zookeeper\.(connect|\w+\.(enabled|replicas))$` $value }}
{{- $steps = print $steps `, and "Move to another ZooKeeper" in docs/zookeeper.md` }}
{{- end }}
{{- fail (printf "%s: an upgrade cannot change this from %q to %q. Follow %s" $value $installed $wanted $steps) }}
{{- end }}
{{- end }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "barnabas.labels" (list . "broker") | nindent 4 }}
  annotations:
    # Argo CD applies all objects of a wave even if one is refused, but then begins no later wave.
    argocd.argoproj.io/sync-wave: "-1"
# A tool that renders the chart without lookups gets an error from the API server instead.
immutable: true
data: {{- toYaml $fixed | nindent 2 }}
