# Source: quorate/templates/rescue.yaml
# A pod in which "kubectl exec" runs etcdutl on the volume of etcd-0. By itself it changes nothing.
apiVersion: v1
kind: Pod
metadata:
  name: etcd-rescue
  labels:
    app.kubernetes.io/name: etcd-rescue
spec:
  # While that member runs, its volume can be mounted only on its node.
  affinity:
    podAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                statefulset.kubernetes.io/pod-name: etcd-0
  containers:
    - name: rescue
      # The image has no "sleep". An idle gateway on loopback keeps the pod running.
      command: [etcd, gateway, start]
      image: registry.example/quorate:VERSION
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
      env:
        - name: NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: ETCDCTL_CACERT
          value: /run/tls/ca.crt
        - name: ETCDCTL_CERT
          value: /run/tls/tls.crt
        - name: ETCDCTL_KEY
          value: /run/tls/tls.key
        - name: ETCDCTL_ENDPOINTS
          value: https://etcd-client.$(NAMESPACE).svc:2379
        # A snapshot is checked in a temporary file.
        - name: TMPDIR
          value: /var/lib/scratch
      resources:
        limits:
          memory: 1Gi
        requests:
          cpu: 100m
          memory: 256Mi
      volumeMounts:
        - name: scratch
          mountPath: /var/lib/scratch
        - name: tls
          mountPath: /run/tls
          readOnly: true
        - name: backup
          mountPath: /var/lib/backup
        - name: data
          mountPath: /var/lib/etcd
  automountServiceAccountToken: false
  # The variables for Services would begin with ETCD_, like those for flags.
  enableServiceLinks: false
  terminationGracePeriodSeconds: 60
  securityContext:
    fsGroup: 1654
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 1654
    runAsNonRoot: true
    runAsUser: 1654
    seccompProfile:
      type: RuntimeDefault
  volumes:
    - name: scratch
      emptyDir: {}
    - name: tls
      secret:
        secretName: etcd-tls
        defaultMode: 0440
    - name: data
      persistentVolumeClaim:
        claimName: data-etcd-0
    - name: backup
      persistentVolumeClaim:
        claimName: backup-etcd-backup-0
