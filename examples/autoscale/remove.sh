#!/bin/sh
# Removes a "machine" of add.sh. It also succeeds if there is none.
set -eu
folder="${MACHINES:-$PWD/machines}/$SKEIN_WORKER"
[ -d "$folder" ] || exit 0

# Only a locked folder has a worker. Otherwise its process id may belong to another process by now.
if ! flock -n "$folder/lock" true; then
  kill -KILL "$(cat "$folder/pid")" || true
  flock -w 30 "$folder/lock" true
fi
rm -r "$folder"
