{{- $cluster := include "quorate.clusterName" . -}}
{{- if .Values.monitoring.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $cluster }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchExpressions:
      - key: app.kubernetes.io/name
        operator: In
        values: [{{ $cluster }}, {{ $cluster }}-backup]
  podMetricsEndpoints:
    - port: metrics
    {{- with .Values.monitoring.observerSecret }}
      relabelings:
        - {action: keep, sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_name], regex: {{ $cluster }}-backup}
    # Only the client port of a member knows who asks.
    - port: client
      {{- if $.Values.tls.enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ $cluster }}-client.{{ $.Release.Namespace }}.svc
        ca: {secret: {name: {{ toJson . }}, key: ca.crt}}
        cert: {secret: {name: {{ toJson . }}, key: client.crt}}
        keySecret: {name: {{ toJson . }}, key: client.key}
      {{- else }}
      basicAuth:
        username: {name: {{ toJson . }}, key: username}
        password: {name: {{ toJson . }}, key: password}
      {{- end }}
    {{- end }}
{{- range $name, $rules := .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $cluster }}-{{ $name }}
  labels: {{ toJson $.Values.monitoring.labels }}
spec:
  {{- $rules | replace `job="etcd` (printf `namespace="%s", job="%s` $.Release.Namespace $cluster) | nindent 2 }}
{{- end }}
{{- end }}
