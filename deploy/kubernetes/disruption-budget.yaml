# Source: quorate/templates/disruption-budget.yaml
# Draining nodes stops one member at a time, and none while another one is down.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: etcd
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd
