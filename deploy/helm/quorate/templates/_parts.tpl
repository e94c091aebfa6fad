{{/*
The name of the cluster, after which all objects are named and by which its pods are selected. The default cannot depend on whether
there is a parent chart: under "helm template", an upgrade looks like an installation, and a new name is a new, empty cluster.
This template is not called quorate.name, because a parent chart from "helm create quorate" would replace that with its own.
*/}}
{{- define "quorate.clusterName" -}}
{{ tpl (.Values.fullnameOverride | default "") . | default .Release.Name }}
{{- end }}

{{- define "quorate.scheme" -}}
{{ ternary "https" "http" .Values.tls.enabled }}
{{- end }}

{{/* Helm would print a large number from a file with an exponent. */}}
{{- define "quorate.plain" -}}
{{ kindIs "string" . | ternary . (int64 .) }}
{{- end }}

{{/* Takes the chart's context and a label of nodes. */}}
{{- define "quorate.membersBy" -}}
topologyKey: {{ last . }}
labelSelector:
  matchLabels:
    app.kubernetes.io/name: {{ include "quorate.clusterName" (first .) }}
{{- end }}

{{/* Takes two maps. The defaults are not in values.yaml, because "helm upgrade --reuse-values" would omit new ones. */}}
{{- define "quorate.override" -}}
{{- $fields := first . }}
{{- range $key, $value := last . }}
  {{- $_ := set $fields $key $value }}
{{- end }}
{{- toYaml $fields }}
{{- end }}

{{/* Takes the chart's context and the name by which the pod is selected. */}}
{{- define "quorate.podMetadata" -}}
{{- $values := (first .).Values -}}
labels:
  app.kubernetes.io/name: {{ last . }}
  {{- range $key, $value := $values.podLabels }}
  {{- if eq $key "app.kubernetes.io/name" }}
    {{- fail "podLabels cannot change app.kubernetes.io/name, by which the Services select the members" }}
  {{- end }}
  {{ quote $key }}: {{ quote $value }}
  {{- end }}
{{- with $values.podAnnotations }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "quorate.pod" -}}
automountServiceAccountToken: false
# The variables for Services would begin with ETCD_, like those for flags.
enableServiceLinks: false
terminationGracePeriodSeconds: 60
{{- $fields := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not .Values.openShift }}
  {{- $fields = merge $fields (dict "runAsUser" 1654 "runAsGroup" 1654 "fsGroup" 1654) }}
{{- end }}
securityContext:
  {{- include "quorate.override" (list $fields .Values.podSecurityContext) | nindent 2 }}
{{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "quorate.container" -}}
image: {{ required "set image to the name of Quorate's image in your registry" .Values.image }}
{{- with .Values.imagePullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
{{- $fields := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
securityContext:
  {{- include "quorate.override" (list $fields .Values.securityContext) | nindent 2 }}
{{- end }}

{{- define "quorate.probes" -}}
startupProbe: {httpGet: {path: /livez, port: metrics}, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 900}
livenessProbe: {httpGet: {path: /livez, port: metrics}, periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 6}
readinessProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 2, timeoutSeconds: 5}
{{- end }}

{{- define "quorate.variables" -}}
- name: NAMESPACE
  valueFrom:
    fieldRef:
      fieldPath: metadata.namespace
{{- if .Values.tls.secretName }}
- name: ETCDCTL_CACERT
  value: /run/tls/ca.crt
- name: ETCDCTL_CERT
  value: /run/tls/tls.crt
- name: ETCDCTL_KEY
  value: /run/tls/tls.key
{{- else if .profileSecret }}
- name: ETCDCTL_PROFILE
  value: /run/tls/backup.profile
{{- else if .Values.tls.enabled }}
- name: ETCDCTL_CLUSTER_SECRET
  value: /run/tls/cluster.secret
{{- end }}
{{- end }}

{{- define "quorate.tlsVolume" -}}
- name: tls
  secret:
    secretName: {{ coalesce .profileSecret .Values.tls.secretName .Values.tls.clusterSecret (print (include "quorate.clusterName" .) "-secret") }}
    defaultMode: 0440
{{- end }}

{{- define "quorate.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests:
    storage: {{ .size }}
{{- end }}

{{/* The container of the backup and of the rescue pod. It ends in the list of mounts. */}}
{{- define "quorate.toolContainer" -}}
{{ include "quorate.container" . }}
env:
  {{- include "quorate.variables" . | nindent 2 }}
  - name: ETCDCTL_ENDPOINTS
    value: {{ include "quorate.scheme" . }}://{{ include "quorate.clusterName" . }}-client.$(NAMESPACE).svc:2379
  # A snapshot is checked in a temporary file.
  - name: TMPDIR
    value: /var/lib/scratch
  {{- range .Values.extraEnv }}
  - {{ toJson . }}
  {{- end }}
{{- with .Values.backup.environmentSecret }}
envFrom:
  - secretRef:
      name: {{ quote . }}
{{- end }}
resources:
  {{- toYaml .Values.backup.resources | nindent 2 }}
volumeMounts:
  - name: scratch
    mountPath: /var/lib/scratch
  {{- range .Values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
  {{- if .Values.tls.enabled }}
  - name: tls
    mountPath: /run/tls
    readOnly: true
  {{- end }}
  {{- if .Values.backup.encryptionSecret }}
  - name: encryption
    mountPath: /run/backup
    readOnly: true
  {{- end }}
  {{- if and .Values.backup.enabled (not .Values.backup.s3) }}
  - name: backup
    mountPath: /var/lib/backup
  {{- end }}
{{- end }}

{{/* The pod around that container. It ends in the list of volumes. */}}
{{- define "quorate.toolPod" -}}
{{ include "quorate.pod" . }}
{{- with .Values.backup.serviceAccountName | default .Values.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
volumes:
  - name: scratch
    emptyDir: {}
  {{- range .Values.extraVolumes }}
  - {{ toJson . }}
  {{- end }}
  {{- if .Values.tls.enabled }}
  {{- include "quorate.tlsVolume" . | nindent 2 }}
  {{- end }}
  {{- with .Values.backup.encryptionSecret }}
  - name: encryption
    secret:
      secretName: {{ quote . }}
      defaultMode: 0440
  {{- end }}
{{- end }}
