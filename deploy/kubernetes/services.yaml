# Source: quorate/templates/services.yaml
# Gives each pod a name of its own, and resolves to all of them. Pods need their names to join, before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: etcd
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: etcd
  ports:
    - name: client
      port: 2379
    - name: peer
      port: 2380
---
# Source: quorate/templates/services.yaml
# For clients: only the members that are ready.
apiVersion: v1
kind: Service
metadata:
  name: etcd-client
spec:
  selector:
    app.kubernetes.io/name: etcd
  ports:
    - name: client
      port: 2379
