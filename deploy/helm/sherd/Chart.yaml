apiVersion: v2
name: sherd
description: A sharded key/value store with Redis' protocol that loses no acknowledged write
type: application
version: 0.11.0
appVersion: "0.11.0"
kubeVersion: ">=1.25.0-0"
