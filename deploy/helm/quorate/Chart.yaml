apiVersion: v2
name: quorate
description: A cluster of Quorate, a distributed key-value store that is compatible with etcd
# A release has its own version here.
version: 0.0.0
kubeVersion: ">=1.25.0-0"
