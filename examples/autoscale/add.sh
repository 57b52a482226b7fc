#!/bin/sh
# Adds a "machine" for `skein autoscale`: a worker process with a folder of its own. See docs/scaling.md.
set -eu
folder="${MACHINES:-$PWD/machines}/$SKEIN_WORKER"
mkdir -p "$folder"

# The worker holds the lock for as long as it lives, so adding a name twice starts one worker.
# It reads its invitation from SKEIN_JOIN.
export SKEIN_DATA="$folder/data" SKEIN_HOSTNAME="$SKEIN_WORKER"
setsid -f flock -n -F "$folder/lock" sh -c '
  echo $$ >"$1/pid"
  exec ${SKEIN:-skein} join --pool "$SKEIN_POOL" --cpus 1
' sh "$folder" </dev/null >>"$folder/log" 2>&1
