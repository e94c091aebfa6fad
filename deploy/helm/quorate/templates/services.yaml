{{- $cluster := include "quorate.clusterName" . -}}
# Gives each pod a name of its own, and resolves to all of them. Pods need their names to join, before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $cluster }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: {{ $cluster }}
  ports:
    - name: client
      port: 2379
    - name: peer
      port: 2380
---
# For clients: only the members that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $cluster }}-client
  {{- with (.Values.service).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- with (.Values.service).type }}
  type: {{ . }}
  {{- end }}
  selector:
    app.kubernetes.io/name: {{ $cluster }}
  ports:
    - name: client
      port: 2379
