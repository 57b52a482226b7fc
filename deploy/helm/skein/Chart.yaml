apiVersion: v2
name: skein
description: Masters, workers and gateways of Skein, on a PostgreSQL that you bring
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.27.0-0"
