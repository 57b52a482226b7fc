#!/bin/sh
# Shares a file with nothing but curl:  SKEIN_URL=… SKEIN_TOKEN=… sh share.sh talk.mp4
# Start `skein up --workers 3` first. `skein token create share --role submitter` prints both variables.
# SKEIN_URL must be one http:// address, that of the leader. curl does not find the leader as Skein's clients do.
set -eu
file=${1:?name a file to share}
url=$SKEIN_URL/v1/data/shared
call() { curl -fsS --retry 8 --retry-all-errors -H "Authorization: Bearer $SKEIN_TOKEN" "$@"; }
copy=$(mktemp) && trap 'rm -f "$copy"' EXIT

call -T "$file" "$url" >/dev/null # The response comes when there are two copies.
echo "Shared as $url"
call -r 0-999 -o "$copy" "$url" # A video player reads such ranges.
head -c 1000 "$file" | cmp - "$copy"
echo "Its copies are on $(call "$url/info" | grep -o '"workers":[^]]*]'). Kill one, and press Enter."
read -r _ || true
call -o "$copy" "$url"
cmp "$file" "$copy" && echo "The download is the same file."
