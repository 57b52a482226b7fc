# One image for masters, workers and gateways. Skein is not published on npm, so the build's context is either a
# checkout, or a folder with the one skein*.tgz that `npm pack` made or a master served:
#
#     docker build -t skein:local -f deploy/docker/Dockerfile .
#
# An image for the workers of your app can begin with `FROM skein:local`, and copy the app to /app.

ARG NODE=node:26-bookworm-slim

FROM ${NODE} AS build
WORKDIR /source
COPY . .
RUN if [ -f scripts/list-package.mjs ]; then rm -f skein*.tgz && npm ci --ignore-scripts && npm pack; fi
RUN set -- skein*.tgz && [ $# = 1 ] && [ -f "$1" ] \
  || { echo "Build in a checkout of Skein, or in a directory with exactly one skein*.tgz." >&2; exit 1; }
WORKDIR /unpacked
RUN tar -xzf /source/skein*.tgz && sh package/deploy/docker/install.sh /opt/skein

FROM ${NODE}
RUN apt-get update && apt-get install -y --no-install-recommends tini ca-certificates \
  && rm -rf /var/lib/apt/lists/*
COPY --from=build /opt/skein /opt/skein
RUN ln -s /opt/skein/bin/skein /usr/local/bin/skein && install -d -o 1000 -g 1000 /data /app
# Kubernetes can check runAsNonRoot only for a number.
USER 1000:1000
WORKDIR /app
ENV SKEIN_DATA=/data/skein
# The master, a worker's data and probes, the proxy port, and the gateway.
EXPOSE 7420 7421 7422 7430 7480
# Process 1 must reap the orphans of tasks, and Node cannot do that.
ENTRYPOINT ["tini", "--"]
CMD ["skein", "up"]
