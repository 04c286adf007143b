{{- /*
Records the values that are chosen at the install, and refuses an upgrade that changes one. The
record's name depends on no value, so that an upgrade always finds it.
*/}}
{{- $name := print .Release.Name "-barnabas-fixed" }}
{{- $fixed := dict
  "fullnameOverride" (include "barnabas.fullname" .)
  "clusterDomain" .Values.clusterDomain
  "zookeeper.connect" .Values.zookeeper.connect
  "zookeeper.embedded.replicas" (ternary (toString .Values.zookeeper.embedded.replicas) "" (empty .Values.zookeeper.connect))
  "zookeeper.existingSecret" (ternary "not set" "set" (empty .Values.zookeeper.existingSecret))
  "tls.existingSecret" (ternary "not set" "set" (empty .Values.tls.existingSecret))
  "sasl.existingSecret" (ternary "not set" "set" (empty .Values.sasl.existingSecret))
}}
{{- range $path, $values := dict "brokers" .Values.brokers "zookeeper.embedded" .Values.zookeeper.embedded "console" .Values.console }}
{{- range $field, $value := $values.persistence }}
{{- $_ := set $fixed (print $path ".persistence." $field) $value }}
{{- end }}
{{- end }}
{{- range $value, $installed := (lookup "v1" "ConfigMap" .Release.Namespace $name).data }}
{{- if and (hasKey $fixed $value) (ne $installed (get $fixed $value)) }}
{{- $steps := `"Change a fixed value" in docs/kubernetes.md` }}
{{- if has $value (list "zookeeper.connect" "zookeeper.embedded.replicas") }}
{{- $steps = print $steps `, and "Move to another ZooKeeper" in docs/operations.md` }}
{{- end }}
{{- fail (printf "%s: an upgrade cannot change this from %q to %q. Follow %s" $value $installed (get $fixed $value) $steps) }}
{{- end }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "barnabas.labels" (list . "broker") | nindent 4 }}
# A tool that renders the chart without lookups gets an error from the API server instead.
immutable: true
data: {{- toYaml $fixed | nindent 2 }}
