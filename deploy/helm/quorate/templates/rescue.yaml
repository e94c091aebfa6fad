{{- $cluster := include "quorate.clusterName" . -}}
{{- if .Values.rescue.enabled -}}
{{- $member := print $cluster "-" .Values.rescue.member -}}
# A pod in which "kubectl exec" runs etcdutl on the volume of {{ $member }}. By itself it changes nothing.
apiVersion: v1
kind: Pod
metadata:
  name: {{ $cluster }}-rescue
  {{- include "quorate.podMetadata" (list . (print $cluster "-rescue")) | nindent 2 }}
spec:
  # While that member runs, its volume can be mounted only on its node.
  affinity:
    {{- with .Values.nodeAffinity }}
    nodeAffinity: {{ toJson . }}
    {{- end }}
    podAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                statefulset.kubernetes.io/pod-name: {{ $member }}
  containers:
    - name: rescue
      # The image has no "sleep". An idle gateway on loopback keeps the pod running.
      command: [etcd, gateway, start]
      {{- include "quorate.toolContainer" . | nindent 6 }}
        - name: data
          mountPath: /var/lib/etcd
  {{- include "quorate.toolPod" . | nindent 2 }}
    - name: data
      persistentVolumeClaim:
        claimName: data-{{ $member }}
    {{- if and .Values.backup.enabled (not .Values.backup.s3) }}
    - name: backup
      persistentVolumeClaim:
        claimName: backup-{{ $cluster }}-backup-0
    {{- end }}
{{- end }}
