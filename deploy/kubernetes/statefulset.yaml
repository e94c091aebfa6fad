# Source: quorate/templates/statefulset.yaml
# Every pod has the same command line for its whole life.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
spec:
  replicas: 3
  serviceName: etcd
  # No member is ready without a majority, so no pod may wait for the one before it.
  podManagementPolicy: Parallel
  # A rollout gives clients this long to return to a restarted member before it stops the next one.
  minReadySeconds: 30
  updateStrategy:
    rollingUpdate:
      partition: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd
  template:
    metadata:
      labels:
        app.kubernetes.io/name: etcd
    spec:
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
      # A node gets a second member only when every node has one. Unlike a required anti-affinity, this also fits a single node.
      topologySpreadConstraints:
        - maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          # Otherwise a pod would wait for an empty node that it may not use, such as a control plane.
          nodeTaintsPolicy: Honor
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: etcd
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: etcd
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: etcd
      containers:
        - name: etcd
          image: registry.example/quorate:VERSION
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          command:
            - etcd
            - --name=$(POD)
            - --join=https://$(SERVICE):2379
            - --initial-advertise-peer-urls=https://$(POD).$(SERVICE):2380
            - --advertise-client-urls=https://$(POD).$(SERVICE):2379
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --cert-file=/run/tls/tls.crt
            - --key-file=/run/tls/tls.key
            - --trusted-ca-file=/run/tls/ca.crt
            - --client-cert-auth
            - --peer-cert-file=/run/tls/tls.crt
            - --peer-key-file=/run/tls/tls.key
            - --peer-trusted-ca-file=/run/tls/ca.crt
            - --peer-client-cert-auth
            # Clients have certificates of the same CA, and must not pass for members.
            - --peer-cert-allowed-cn=root
            - --auto-compaction-retention=1h
            - --quota-backend-bytes=2147483648
          env:
            - name: POD
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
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
            - name: SERVICE
              value: etcd.$(NAMESPACE).svc
            # The volume's own folder belongs to root.
            - name: ETCD_DATA_DIR
              value: /var/lib/etcd/data
            # After a restore, the previous folder must not start again. Older images ignore a variable, but not a flag.
            - name: ETCD_FENCE_SIBLING_DATA_DIRS
              value: "true"
            # For etcdctl in "kubectl exec".
            - name: ETCDCTL_ENDPOINTS
              value: https://localhost:2379
          ports:
            - name: client
              containerPort: 2379
            - name: peer
              containerPort: 2380
            - name: metrics
              containerPort: 2381
          # A start may take half an hour. A member that waits to join is alive, but not ready.
          livenessProbe:
            failureThreshold: 6
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 10
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 2
            timeoutSeconds: 5
          startupProbe:
            failureThreshold: 900
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
              memory: 1Gi
          volumeMounts:
            - name: data
              mountPath: /var/lib/etcd
            - name: tls
              mountPath: /run/tls
              readOnly: true
      volumes:
        - name: tls
          secret:
            secretName: etcd-tls
            defaultMode: 0440
  # The volumes outlast the pods, also when "replicas" is lowered by mistake.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
