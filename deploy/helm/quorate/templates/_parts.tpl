{{/*
The name of the cluster, after which all objects are named and by which its pods are selected. A new name is a new, empty cluster,
and under "helm template" an upgrade looks like an installation. So the default differs from the release's name only where a parent
chart takes that name, and no members are known to have it.
*/}}
{{- define "quorate.name" -}}
{{- $own := print .Release.Name "-quorate" }}
{{- if .Values.fullnameOverride }}
  {{- tpl .Values.fullnameOverride . | default .Release.Name }}
{{- else if include "quorate.hasMembers" (list . .Release.Name) }}
  {{- .Release.Name }}
{{- else if or (include "quorate.parentTakesName" .) (include "quorate.hasMembers" (list . $own)) }}
  {{- $own }}
{{- else }}
  {{- .Release.Name }}
{{- end }}
{{- end }}

{{/* Takes the chart's context and a name. Gives text if this release has a StatefulSet of that name which runs members. */}}
{{- define "quorate.hasMembers" -}}
{{- with lookup "apps/v1" "StatefulSet" (first .).Release.Namespace (last .) }}
  {{- $release := (first $).Release.Name }}
  {{- if and (contains "--join=" (join " " (first .spec.template.spec.containers).command))
    (eq $release (dig "metadata" "annotations" "meta.helm.sh/release-name" $release .)) }}yes{{ end }}
{{- end }}
{{- end }}

{{/*
Gives text if a parent chart names its objects after the release. A chart from "helm create" does so if the release's name contains
its own. A dependency cannot see the objects, but it can see the template CHART.chart of such a chart. An empty definition does not
replace an existing one, and keeps "include" from failing without one.
*/}}
{{- define "quorate.parentTakesName" -}}
{{- range splitList "/charts/" .Template.BasePath | initial }}
  {{- if contains . $.Release.Name }}
    {{- tpl (printf `{{ define "%s.chart" }}{{ end }}{{ include "%s.chart" . }}` . .) $ }}
  {{- end }}
{{- end }}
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
    app.kubernetes.io/name: {{ include "quorate.name" (first .) }}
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
    secretName: {{ coalesce .profileSecret .Values.tls.secretName .Values.tls.clusterSecret (print (include "quorate.name" .) "-secret") }}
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
    value: {{ include "quorate.scheme" . }}://{{ include "quorate.name" . }}-client.$(NAMESPACE).svc:2379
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
