{{- $cluster := include "quorate.clusterName" . -}}
{{- if .Values.backup.enabled -}}
{{- if and .Values.backup.profileSecret (or .Values.tls.secretName (not .Values.tls.enabled)) }}
  {{- fail "backup.profileSecret needs a cluster secret: tls.enabled, and no tls.secretName" }}
{{- end }}
{{- $context := set (pick . "Values" "Release" "Chart" "Template") "profileSecret" .Values.backup.profileSecret -}}
# A continuous backup. As a StatefulSet it never runs twice, and its volume outlasts it.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $cluster }}-backup
spec:
  replicas: {{ ternary 0 1 .Values.rescue.enabled }}
  serviceName: {{ $cluster }}-backup
  # Otherwise a pod that fails because of a wrong setting would not get the corrected one.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ $cluster }}-backup
  template:
    metadata:
      {{- include "quorate.podMetadata" (list . (print $cluster "-backup")) | nindent 6 }}
    spec:
      {{- with .Values.nodeAffinity }}
      affinity:
        nodeAffinity: {{ toJson . }}
      {{- end }}
      containers:
        - name: backup
          command:
            - etcdutl
            - backup
            - run
            - --to={{ .Values.backup.s3 | default "/var/lib/backup/etcd" }}
            - --metrics-addr=:9379
            {{- with .Values.backup.keep }}
            - --keep={{ . }}
            {{- end }}
            {{- if .Values.backup.encryptionSecret }}
            - --encryption-key-file=/run/backup/key
            {{- end }}
            {{- range .Values.backup.extraFlags }}
            - {{ quote . }}
            {{- end }}
          ports:
            - name: metrics
              containerPort: 9379
          {{- include "quorate.toolContainer" $context | nindent 10 }}
      {{- include "quorate.toolPod" $context | nindent 6 }}
  {{- if not .Values.backup.s3 }}
  volumeClaimTemplates:
    - metadata:
        name: backup
      spec:
        {{- include "quorate.claim" .Values.backup.storage | nindent 8 }}
  {{- end }}
{{- end }}
