{{- $cluster := include "quorate.clusterName" . -}}
# Draining nodes stops one member at a time, and none while another one is down.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $cluster }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ $cluster }}
