#!/bin/sh
# Adds a "machine" for `skein autoscale`: a worker process with a folder of its own. See docs/reference/scaling.md.
set -eu
folder="${MACHINES:-$PWD/machines}/$SKEIN_WORKER"
mkdir -p "$folder"

# The worker inherits this lock, so adding a name twice starts one worker.
exec 9>"$folder/lock"
flock -n 9 || exit 0

# The worker reads its invitation from SKEIN_JOIN. With setsid it outlives this script.
# A pool's machines may all vanish at once, so they keep no data, unless DATA_MAX gives them room.
SKEIN_HOSTNAME="$SKEIN_WORKER" setsid ${SKEIN:-skein} join \
  --pool "$SKEIN_POOL" --cpus 1 --data-max "${DATA_MAX:-0}" --data "$folder/data" </dev/null >>"$folder/log" 2>&1 &
echo $! >"$folder/pid"
