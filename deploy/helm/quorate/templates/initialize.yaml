{{- $cluster := include "quorate.clusterName" . -}}
{{- if .Values.initialize -}}
{{- /*
The Job cannot be a hook: "helm install --wait" runs hooks before it creates the pods, or after they are ready. As an ordinary object
it is stored with the first revision, and a rollback would run it again. So under Helm it obeys a ConfigMap that only hooks write,
and only the hook of an installation lets it act. "helm template" looks nothing up, and gets the Job alone.
*/}}
{{- $isUnderHelm := lookup "batch/v1" "Job" .Release.Namespace "" }}
{{- if $isUnderHelm }}
{{- range $hooks, $skips := dict "pre-install" "false" "pre-upgrade,pre-rollback,pre-delete" "true" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $cluster }}-init
  annotations:
    helm.sh/hook: {{ $hooks }}
    helm.sh/hook-delete-policy: before-hook-creation
data:
  skip: {{ quote $skips }}
{{- end }}
{{- end }}
{{- if and .Release.IsInstall .Values.replicas }}
{{- $spec := include "quorate.initJob" (list . $isUnderHelm) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  # A Job cannot be changed, so other settings need another name.
  name: {{ trunc 50 $cluster }}-init-{{ sha256sum $spec | trunc 7 }}
spec:
  {{- $spec | nindent 2 }}
{{- end }}
{{- end }}

{{- /* Takes the chart's context, and whether the Job obeys the ConfigMap. */}}
{{- define "quorate.initJob" -}}
{{- $isGuarded := last . }}
{{- with first . }}
{{- $cluster := include "quorate.clusterName" . -}}
# A second or a late attempt could meet a cluster that has been in use, and has lost its volumes since.
backoffLimit: 0
activeDeadlineSeconds: 3600
template:
  metadata:
    {{- include "quorate.podMetadata" (list . (print $cluster "-init")) | nindent 4 }}
  spec:
    restartPolicy: Never
    {{- include "quorate.pod" . | nindent 4 }}
    {{- with .Values.serviceAccountName }}
    serviceAccountName: {{ quote . }}
    {{- end }}
    {{- with .Values.nodeAffinity }}
    affinity:
      nodeAffinity: {{ toJson . }}
    {{- end }}
    containers:
      - name: init
        {{- include "quorate.container" . | nindent 8 }}
        command:
          - etcdctl
          - cluster
          - init
          - --size={{ .Values.replicas }}
          - --profile-out=
          - --wait=50m
          {{- if $isGuarded }}
          # The image has no shell. With --help=true, etcdctl calls nobody and succeeds.
          - --help=$(SKIP)
          {{- end }}
        env:
          {{- include "quorate.variables" . | nindent 10 }}
          # The Service for clients has no addresses until the members are ready.
          - name: ETCDCTL_ENDPOINTS
            value: {{ include "quorate.scheme" . }}://{{ $cluster }}.$(NAMESPACE).svc:2379
          {{- if $isGuarded }}
          - name: SKIP
            valueFrom:
              configMapKeyRef: {name: {{ $cluster }}-init, key: skip}
          {{- end }}
          {{- range .Values.extraEnv }}
          - {{ toJson . }}
          {{- end }}
        resources:
          requests: {cpu: 100m, memory: 64Mi}
          limits: {memory: 256Mi}
        {{- if or .Values.tls.enabled .Values.extraVolumeMounts }}
        volumeMounts:
        {{- end }}
          {{- if .Values.tls.enabled }}
          - name: tls
            mountPath: /run/tls
            readOnly: true
          {{- end }}
          {{- range .Values.extraVolumeMounts }}
          - {{ toJson . }}
          {{- end }}
    {{- if or .Values.tls.enabled .Values.extraVolumes }}
    volumes:
    {{- end }}
      {{- if .Values.tls.enabled }}
      {{- include "quorate.tlsVolume" . | nindent 6 }}
      {{- end }}
      {{- range .Values.extraVolumes }}
      - {{ toJson . }}
      {{- end }}
{{- end }}
{{- end }}
