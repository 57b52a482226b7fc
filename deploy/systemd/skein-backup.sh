#!/bin/sh
# Usage: skein-backup.sh FOLDER
#
# Adds a backup to FOLDER, and keeps the newest KEEP (14). Once a week it restores the new backup into a
# temporary folder. If a step fails, no backup is deleted. A backup that lacks needed data is a failure, and is
# kept as newest.incomplete. Run only one copy at a time, as systemd does.
set -eu

folder=${1:?Name the folder of the backups.}
keep=${KEEP:-14}
case $keep in
  *[!0-9]* | 0*)
    echo "KEEP must be a positive integer, not \"$keep\"." >&2
    exit 2
    ;;
esac

# The work is done beside the backups, because /tmp is often too small. A run that was killed has left it.
work=$folder/.unfinished
rm -rf "$work"
mkdir -m 700 "$work"
trap 'rm -rf "$work"' EXIT

name=skein-$(date -u +%Y-%m-%dT%H%M%SZ).backup
skein backup "$work/$name" ${ENDED_MAX:+--ended-max "$ENDED_MAX"} --json || {
  code=$?
  if [ -e "$work/$name" ]; then
    mv "$work/$name" "$folder/newest.incomplete"
    echo "It is kept as $folder/newest.incomplete. No backup was deleted." >&2
  fi
  exit "$code"
}
mv "$work/$name" "$folder/$name"
sync "$folder"

# The time of this file says when a restore last worked. A restore that fails is tried again each night.
restored=$folder/.restored
if [ -z "$(find "$restored" -mtime -7 ! -newer "$folder/$name" 2>/dev/null)" ]; then
  skein restore "$folder/$name" --data "$work/restored" --json
  touch -r "$folder/$name" "$restored"
fi

# The names sort by time. The new backup stays even if the clock was set back, and so do files with other names.
ls -r "$folder" | grep -Ex 'skein-[0-9-]{10}T[0-9]{6}Z\.backup' | grep -Fvx "$name" | tail -n "+$keep" |
  while read -r old; do
    rm "$folder/$old"
    echo "Deleted $old."
  done
rm -f "$folder/newest.incomplete"
