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
