{{- define "quorate.checkTls" -}}
{{- if and (not .enabled) (or .secretName .clusterSecret .hosts) }}
  {{- fail "tls.secretName, tls.clusterSecret and tls.hosts need tls.enabled" }}
{{- else if and .secretName (or .clusterSecret .hosts) }}
  {{- fail "tls.secretName is for your own certificate, and cannot be combined with tls.clusterSecret or tls.hosts" }}
{{- end }}
{{- end }}

{{/*
Refuses an upgrade that would interrupt the running cluster. "helm template" and "helm rollback" skip this, so the safety of the
data must never depend on it.
*/}}
{{- define "quorate.checkUpgrade" -}}
{{- $cluster := include "quorate.clusterName" . }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $cluster }}
{{- with and (not $running) (not .Values.rollout.force) (lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name) }}
  {{- /* It is the parent chart's unless it runs this chart's members. */}}
  {{- if contains "--join=" (join " " (first .spec.template.spec.containers).command) }}
    {{- cat "the cluster is named" (print (quote $.Release.Name) ",") "and another name would replace its members by empty ones."
      "Remove fullnameOverride. If you do want a new, empty cluster, set rollout.force=true" | fail }}
  {{- end }}
{{- end }}
{{- with $running }}
  {{- $members := min .spec.replicas $.Values.replicas }}
  {{- $ready := int64 .status.readyReplicas }}

  {{- /* A rollout of parallel pods stops the last one even if another one is down, and ignores the disruption budget. */}}
  {{- if and (not $.Values.rollout.force) (lt $ready $members) (eq $ready (add1 (div $members 2))) }}
    {{- cat "only" $ready "of" $members "members are ready, so a rollout could cost the quorum. Repair the others first."
      "If this upgrade is the repair, add --set rollout.force=true" | fail }}
  {{- end }}

  {{- /* The pod of a removed member is not ready. */}}
  {{- if and (not $.Values.rollout.force) (gt $members 0) (lt (int64 $.Values.replicas) $ready) }}
    {{- cat $ready "members are ready, and would all still count for the quorum. Before you lower replicas, run"
      "`etcdctl member remove` for those with the highest numbers, and wait until their pods are not ready" | fail }}
  {{- end }}

  {{- $command := join " " (first .spec.template.spec.containers).command }}
  {{- $otherScheme := ternary "--join=http:" "--join=https:" $.Values.tls.enabled }}
  {{- if and (not $.Values.rollout.force) $ready (contains $otherScheme $command) }}
    {{- fail "tls.enabled cannot change in a running cluster: restarted members could not reach the others" }}
  {{- end }}

  {{- $otherSource := empty $.Values.tls.secretName | ternary "--peer-cert-file=" "--cluster-secret=" }}
  {{- if and (not $.Values.rollout.force) $ready (contains $otherSource $command) }}
    {{- cat "members with a cluster secret and members with your own certificate would not trust each other."
      "Keep tls.secretName as it was; the plain manifests use etcd-tls" | fail }}
  {{- end }}

  {{- /* A superseded folder is fenced, so its pod would not start. */}}
  {{- $hasPods := or .spec.replicas .status.replicas }}
  {{- range (first .spec.template.spec.containers).env }}
    {{- if and $hasPods (eq .name "ETCD_DATA_DIR") (ne (base .value) $.Values.dataFolder) }}
      {{- cat "the members use the dataFolder" (base .value | quote) "and not" (print (quote $.Values.dataFolder) ".")
        "Correct your values. To change the folder, first set replicas=0 and wait until the pods are gone" | fail }}
    {{- end }}
  {{- end }}

  {{- /* From Kubernetes 1.37, a rollout deletes all old pods that have been ready for less than minReadySeconds. */}}
  {{- $quorum := add1 (div $members 2) }}
  {{- if and (not $.Values.rollout.force) (gt $members 2) (ge $ready $quorum) (lt (int64 .status.availableReplicas) $quorum) }}
    {{- /* Members that keep crashing never become available, and this upgrade may be their repair. */}}
    {{- $hasCrashed := false }}
    {{- range until (int .spec.replicas) }}
      {{- range lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $cluster .) | dig "status" "containerStatuses" list }}
        {{- /* Only a recent, short run counts, because a power failure leaves a failed run in every pod too. */}}
        {{- $began := dig "lastState" "terminated" "startedAt" "" . | default "" | toDate "2006-01-02T15:04:05Z07:00" }}
        {{- if and (dig "lastState" "terminated" "exitCode" 0 .) ($began.After (now | dateModify "-10m")) }}
          {{- $hasCrashed = true }}
        {{- end }}
      {{- end }}
    {{- end }}
    {{- if not $hasCrashed }}
      {{- cat "the members have only just become ready, so a rollout could restart a majority at once. Try again in"
        (int .spec.minReadySeconds) "seconds, or add --set rollout.force=true" | fail }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
