apiVersion: v2
name: skein
description: Skein masters, workers and gateways, backed by your own PostgreSQL database
type: application
version: 0.12.0
appVersion: 0.12.0
kubeVersion: ">=1.27.0-0"
