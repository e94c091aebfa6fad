apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication:
  x509: {clientCAFile: /share/ca.crt}
authorization: {mode: AlwaysAllow}
staticPodPath: /etc/kubernetes/manifests
clusterDNS: [10.0.0.254]
clusterDomain: cluster.local
# The rest saves time under emulation.
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enforceNodeAllocatable: []
containerLogMonitorInterval: 1h
localStorageCapacityIsolation: false
makeIPTablesUtilChains: false
nodeStatusUpdateFrequency: 1m
runtimeRequestTimeout: 10m
volumeStatsAggPeriod: 1h
