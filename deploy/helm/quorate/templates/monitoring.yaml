{{- if .Values.monitoring.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchExpressions:
      - key: app.kubernetes.io/name
        operator: In
        values: [{{ .Release.Name }}, {{ .Release.Name }}-backup]
  podMetricsEndpoints:
    - port: metrics
{{- range $name, $rules := .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $.Release.Name }}-{{ $name }}
  labels: {{ toJson $.Values.monitoring.labels }}
spec:
  {{- $rules | replace `job="etcd` (printf `namespace="%s", job="%s` $.Release.Namespace $.Release.Name) | nindent 2 }}
{{- end }}
{{- end }}
