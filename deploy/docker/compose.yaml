# A cluster on one machine. Only PostgreSQL has a volume, so blobs above 512 MiB are refused without a
# bucket (SKEIN_STORE). Build the image as the Dockerfile says, copy this file to a folder, and run there:
#
#     (umask 077; docker run --rm skein:local skein secrets > .env)
#     echo "POSTGRES_PASSWORD=$(openssl rand -hex 16)" >> .env
#     echo SKEIN_CLUSTER=production >> .env
#     docker compose up --detach --wait
#     docker compose exec master skein run -- echo hello
#
# An application that runs its jobs with createWorker needs only `skein master --database`: see docs/production.md.

name: skein

x-skein: &skein
  image: skein:local
  # An image of this name in a public registry would belong to a third party.
  pull_policy: never
  restart: unless-stopped

services:
  postgres:
    image: postgres:17
    restart: unless-stopped
    environment:
      POSTGRES_USER: skein
      POSTGRES_DB: skein
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?put a password of letters and digits into .env}
    volumes:
      - postgres:/var/lib/postgresql/data

  master:
    <<: *skein
    command: [skein, master]
    # Each process waits for what it needs. The order matters only for the stop, which reverses it.
    depends_on: [postgres]
    environment:
      SKEIN_JOURNAL: postgres://skein:${POSTGRES_PASSWORD}@postgres:5432/skein
      # Give each environment its own name, so that a copy of the database does not run these jobs again.
      SKEIN_CLUSTER: ${SKEIN_CLUSTER:-}
      SKEIN_TOKEN: ${SKEIN_TOKEN:?put the output of skein secrets into .env}
      SKEIN_KEY: ${SKEIN_KEY:?put the output of skein secrets into .env}
      SKEIN_WORKER_TOKEN: ${SKEIN_WORKER_TOKEN:?put the output of skein secrets into .env}
      SKEIN_GATEWAY_TOKEN: ${SKEIN_GATEWAY_TOKEN:?put the output of skein secrets into .env}
      # From `skein secrets --app NAME`. The app passes its token and the url master:7420 to createWorker.
      SKEIN_APP_TOKENS: ${SKEIN_APP_TOKENS:-}
      SKEIN_STORE: ${SKEIN_STORE:-}
      SKEIN_STORE_ACCESS_KEY: ${SKEIN_STORE_ACCESS_KEY:-}
      SKEIN_STORE_SECRET_KEY: ${SKEIN_STORE_SECRET_KEY:-}
      SKEIN_DISK: temporary
      SKEIN_LISTEN: all
      SKEIN_PROXY_PORT: "7430"
      # Saves memory. The image does not set this, because tasks would inherit it from a worker.
      MALLOC_ARENA_MAX: "2"
    ports:
      - 127.0.0.1:7430:7430
    healthcheck:
      test:
        - CMD
        - node
        - -e
        - fetch("http://127.0.0.1:7430/readyz").then(({ ok }) => process.exit(ok ? 0:1))
      interval: 5s
      start_period: 10m
    stop_grace_period: 30s

  worker:
    <<: *skein
    # For your app, name your own image here, and add --app FILE.
    command: [skein, worker, --health-port, "7422"]
    depends_on: [master]
    environment:
      SKEIN_URL: master:7420
      SKEIN_WORKER_TOKEN: ${SKEIN_WORKER_TOKEN}
      SKEIN_DISK: temporary
      SKEIN_GRACE: 30s
    healthcheck:
      test:
        - CMD
        - node
        - -e
        - fetch("http://127.0.0.1:7422/readyz").then(({ ok }) => process.exit(ok ? 0:1))
      interval: 5s
      start_period: 10m
    # After its grace, a worker needs time to end its tasks and to report them.
    stop_grace_period: 45s

  gateway:
    <<: *skein
    command: [skein, gateway]
    depends_on: [master, worker]
    environment:
      SKEIN_URL: master:7420
      SKEIN_GATEWAY_TOKEN: ${SKEIN_GATEWAY_TOKEN}
      SKEIN_LISTEN: all
    ports:
      - 127.0.0.1:7480:7480
    stop_grace_period: 45s

volumes:
  postgres:
