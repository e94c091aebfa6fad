{{- $cluster := include "quorate.clusterName" . -}}
{{- include "quorate.checkTls" .Values.tls -}}
{{- include "quorate.checkUpgrade" . -}}
{{- $scheme := include "quorate.scheme" . -}}
# Every pod has the same command line for its whole life.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $cluster }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $cluster }}
  # No member is ready without a majority, so no pod may wait for the one before it.
  podManagementPolicy: Parallel
  # A rollout gives clients this long to return to a restarted member before it stops the next one.
  minReadySeconds: {{ .Values.rollout.minReadySeconds }}
  updateStrategy:
    rollingUpdate:
      partition: {{ .Values.rollout.partition }}
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ $cluster }}
  template:
    metadata:
      {{- include "quorate.podMetadata" (list . $cluster) | nindent 6 }}
    spec:
      {{- include "quorate.pod" . | nindent 6 }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- if eq .Values.spread "even" }}
      # A node gets a second member only when every node has one. Unlike a required anti-affinity, this also fits a single node.
      topologySpreadConstraints:
        - maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          # Otherwise a pod would wait for an empty node that it may not use, such as a control plane.
          nodeTaintsPolicy: Honor
          {{- include "quorate.membersBy" (list . "kubernetes.io/hostname") | nindent 10 }}
      {{- else if .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
      {{- end }}
        {{- range .Values.topologySpreadConstraints }}
        - {{ toJson . }}
        {{- end }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{ toJson . }}
        {{- end }}
        podAntiAffinity:
          {{- if eq .Values.spread "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {{ include "quorate.membersBy" (list . "kubernetes.io/hostname") | indent 14 | trim }}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm:
                {{- include "quorate.membersBy" (list $ .) | nindent 16 }}
            {{- end }}
      containers:
        - name: etcd
          {{- include "quorate.container" . | nindent 10 }}
          command:
            - etcd
            - --name=$(POD)
            - --join={{ $scheme }}://$(SERVICE):2379
            - --initial-advertise-peer-urls={{ $scheme }}://$(POD).$(SERVICE):2380
            - --advertise-client-urls={{ $scheme }}://$(POD).$(SERVICE):2379
            - --listen-metrics-urls=http://0.0.0.0:2381
            {{- if .Values.tls.secretName }}
            - --cert-file=/run/tls/tls.crt
            - --key-file=/run/tls/tls.key
            - --trusted-ca-file=/run/tls/ca.crt
            - --client-cert-auth
            - --peer-cert-file=/run/tls/tls.crt
            - --peer-key-file=/run/tls/tls.key
            - --peer-trusted-ca-file=/run/tls/ca.crt
            - --peer-client-cert-auth
            # Clients have certificates of the same CA, and must not pass for members.
            - --peer-cert-allowed-cn={{ .Values.tls.commonName }}
            {{- else if .Values.tls.enabled }}
            {{- $hosts := .Values.tls.hosts }}
            {{- range list "" ".$(NAMESPACE)" ".$(NAMESPACE).svc" ".$(NAMESPACE).svc.cluster.local" }}
            {{- $hosts = append $hosts (print $cluster "-client" .) }}
            {{- end }}
            - --cluster-secret=/run/tls/cluster.secret
            - --cluster-secret-hosts={{ join "," $hosts }}
            {{- end }}
            - --auto-compaction-retention={{ include "quorate.plain" .Values.compactionRetention }}
            - --quota-backend-bytes={{ include "quorate.plain" .Values.quotaBytes }}
            {{- range .Values.extraFlags }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- include "quorate.variables" . | nindent 12 }}
            - name: SERVICE
              value: {{ $cluster }}.$(NAMESPACE).svc
            # The volume's own folder belongs to root.
            - name: ETCD_DATA_DIR
              value: /var/lib/etcd/{{ .Values.dataFolder }}
            # After a restore, the previous folder must not start again. Older images ignore a variable, but not a flag.
            - name: ETCD_FENCE_SIBLING_DATA_DIRS
              value: "true"
            # For etcdctl in "kubectl exec".
            - name: ETCDCTL_ENDPOINTS
              value: {{ $scheme }}://localhost:2379
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - name: client
              containerPort: 2379
            - name: peer
              containerPort: 2380
            - name: metrics
              containerPort: 2381
          # A start may take half an hour. A member that waits to join is alive, but not ready.
          {{- range $name, $probe := include "quorate.probes" . | fromYaml }}
          {{ $name }}:
            {{- include "quorate.override" (list $probe (index $.Values $name)) | nindent 12 }}
          {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /var/lib/etcd
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      {{- if .Values.tls.enabled }}
            - name: tls
              mountPath: /run/tls
              readOnly: true
      volumes:
        {{- include "quorate.tlsVolume" . | nindent 8 }}
      {{- else if .Values.extraVolumes }}
      volumes:
      {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  # The volumes outlast the pods, also when "replicas" is lowered by mistake.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "quorate.claim" .Values.storage | nindent 8 }}
