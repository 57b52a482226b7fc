# Quote a name or label that looks like a number, or pass it with --set-string. Helm would round it.

# Required: the image that you built from deploy/docker/Dockerfile, with its tag.
image: ""
imagePullSecrets: []

# Required: a Secret with SKEIN_JOURNAL and the four variables of `skein secrets`. The chart makes none, because a
# generated one would change at each sync. Masters get all of its keys, so SKEIN_STORE, the bucket's keys and
# SKEIN_JOURNAL_CA go there too. Workers and gateways get only their own token. For an application that calls
# createWorker, add `--app NAME` to the first command, or see masters.database.
#
#     skein secrets > skein.env    # then add the line SKEIN_JOURNAL=postgres://…
#     kubectl create secret generic skein --from-env-file skein.env
existingSecret: ""

# Each of the three parts also takes these values:
#   image, command     another image, and how to run Skein in it (default: [skein])
#   args               more options
#   env, envFrom       more variables, as in a container. NAME_FILE replaces the key NAME of existingSecret.
#   disk               the settings of its emptyDir, such as sizeLimit. It never has the only copy of a blob, except scratch data.
#   volumes            more volumes, as in a pod
#   volumeMounts       where to mount them, as in a container
#   securityContext    more fields of its container's security context. With readOnlyRootFilesystem: true, /tmp and
#                      an empty HOME are on its emptyDir.
#   podAnnotations     annotations of its pods
#   pod                more fields of its pods, such as nodeSelector, tolerations or serviceAccountName

masters:
  replicas: 2
  # Runs `skein master --database`, for applications that pass `database` to createWorker. existingSecret then needs only
  # DATABASE_URL. Set the replicas of workers and gateways to 0, or add their tokens as docs/reference/hosting.md says.
  database: false
  # The cluster's name, such as production. Give each environment its own, so that a copy of the database runs no jobs.
  cluster: ""
  # Holds the feature level, so that `helm rollback` can undo an upgrade: 11 for Skein 0.11.0. Clear it to raise the level.
  featureLevel: ""
  # The memory limit determines how large a backlog the masters accept. Without one, a request of 500Mi or more does.
  resources:
    requests: { cpu: 500m, memory: 1Gi }

workers:
  replicas: 2
  # The module of your app in `workers.image`, such as dist/jobs.js.
  app: ""
  pool: default
  # What each worker offers to tasks. Its pod needs more memory than that.
  cpus: 2
  memory: 3Gi
  amounts: {}
  # The devices that each pod assigns to its tasks, such as { gpu: [0, 1] }.
  devices: {}
  labels: {}
  resources:
    requests: { cpu: 2, memory: 4Gi }
    limits: { memory: 4Gi }
  # How long tasks may keep running after SIGTERM, and scratch data is handed over. The pod gets 15 s more.
  graceSeconds: 30
  # The port of the readiness probe. Set it to 0 if `workers.image` has a Skein older than 0.8.0.
  healthPort: 7422

# Only services need gateways.
gateways:
  replicas: 2
  resources:
    requests: { cpu: 100m, memory: 256Mi }

# Lets KEDA set the number of workers. The notes of the first install say how to make its token.
keda:
  enabled: false
  # A Secret whose key SKEIN_TOKEN has that token.
  existingSecret: ""
  # With 0, the cluster learns an app's new tasks only when other work has started a worker.
  minReplicas: 1
  maxReplicas: 20
