apiVersion: v2
name: raftd
description: A Raft cluster that replicates a state machine, and speaks HTTP and JSON
type: application
version: 2.0.0
appVersion: 2.0.0
kubeVersion: ">=1.27.0-0"
keywords: [raft, consensus, key-value, etcd, sqlite]
