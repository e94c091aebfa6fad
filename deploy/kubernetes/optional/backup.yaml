# Source: quorate/templates/backup.yaml
# A continuous backup. As a StatefulSet it never runs twice, and its volume outlasts it.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd-backup
spec:
  replicas: 1
  serviceName: etcd-backup
  # Otherwise a pod that fails because of a wrong setting would not get the corrected one.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-backup
  template:
    metadata:
      labels:
        app.kubernetes.io/name: etcd-backup
    spec:
      containers:
        - name: backup
          command:
            - etcdutl
            - backup
            - run
            - --to=/var/lib/backup/etcd
            - --metrics-addr=:9379
            - --keep=7d
          ports:
            - name: metrics
              containerPort: 9379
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
  volumeClaimTemplates:
    - metadata:
        name: backup
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 50Gi
