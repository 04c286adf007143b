{{- $name := include "barnabas.fullname" . }}
{{- $type := .Values.external.serviceType }}
{{- range $id, $address := .Values.external.addresses }}
{{- if lt $id (int $.Values.brokers.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $id }}-external
  labels: {{- include "barnabas.labels" (list $ "broker") | nindent 4 }}
  {{- with $address.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $type }}
  publishNotReadyAddresses: true
  {{- with $.Values.external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    {{- include "barnabas.selectorLabels" (list $ "broker") | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $id }}
  ports:
    - name: external
      port: {{ $address.port }}
      targetPort: external
      {{- if or $address.nodePort (eq $type "NodePort") }}
      nodePort: {{ $address.nodePort | default $address.port }}
      {{- end }}
{{- end }}
{{- end }}
