#!/bin/sh
# Makes the certificates and settings of three etcd members. Whoever can write to etcd controls the
# cluster, so the members accept only these certificates. docs/reference/etcd.md has the steps.
#
#     sh make-certificates.sh FOLDER NAME=ADDRESS NAME=ADDRESS NAME=ADDRESS
#
# FOLDER/NAME becomes /etc/skein-etcd on that machine. The journal's URL is printed on stdout.
# A second run in the same folder keeps the authority and renews the other certificates.
set -eu
umask 077
days=9000

fail() {
  echo "error: $1" >&2
  echo "usage: sh make-certificates.sh FOLDER a=10.0.0.5 b=10.0.0.6 c=10.0.0.7" >&2
  exit 2
}

# openssl reports its progress on stderr, so its output is shown only if it fails.
ssl() {
  said=$(openssl "$@" 2>&1) || { echo "$said" >&2; exit 1; }
}

# certify PATH SUBJECT EXTENSIONS SIGNER...: writes PATH.key and PATH.pem.
certify() {
  path=$1 subject=$2
  printf '%b\n' "$3" >"$path.ext"
  shift 3
  ssl ecparam -name prime256v1 -genkey -noout -out "$path.key"
  ssl req -new -key "$path.key" -subj "/CN=$subject" -out "$path.csr"
  ssl x509 -req -sha256 -in "$path.csr" -extfile "$path.ext" -days $days \
    -set_serial "0x$(openssl rand -hex 16)" -out "$path.pem" "$@"
  rm "$path.ext" "$path.csr"
}

# An IPv6 address needs brackets in a URL.
host_of() {
  case $1 in *:*) echo "[$1]" ;; *) echo "$1" ;; esac
}

[ $# -eq 4 ] || [ $# -eq 6 ] || fail "Specify a directory and three or five members."
command -v openssl >/dev/null || fail "openssl is not installed."
unit=$(cd "$(dirname "$0")" && pwd)/skein-etcd.service
folder=$1
shift

members='' endpoints=''
for member; do
  echo "$member" | grep -Eqx '[A-Za-z0-9][A-Za-z0-9_-]*=[A-Za-z0-9.:-]+' ||
    fail "\"$member\" is not NAME=ADDRESS."
  name=${member%%=*} host=$(host_of "${member#*=}")
  case $member in *:*:*) ;; *:*) fail "\"$member\" has a port. Specify only the address." ;; esac
  case $members in *",$name="* | *"//$host:"*) fail "\"$member\" repeats a name or an address." ;; esac
  members="$members,$name=https://$host:2380" endpoints="$endpoints,$host:2379"
done

mkdir -p "$folder"
cd "$folder"
[ -f ca.pem ] || certify ca skein-etcd \
  'basicConstraints=critical,CA:TRUE\nkeyUsage=critical,keyCertSign' -signkey ca.key
# etcd derives its cluster id from this, so two clusters at the same addresses can be told apart.
cluster=$(openssl x509 -in ca.pem -noout -serial)

for member; do
  name=${member%%=*} address=${member#*=}
  case $address in *:*) kind=IP ;; *[!0-9.]*) kind=DNS ;; *) kind=IP ;; esac
  mkdir -p "$name"
  certify "$name/member" "member-$name" \
    "subjectAltName=$kind:$address,IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth" \
    -CA ca.pem -CAkey ca.key
  certify "$name/client" "master-$name" extendedKeyUsage=clientAuth -CA ca.pem -CAkey ca.key
  cp ca.pem "$unit" "$name"
  cat >"$name/member.env" <<END
NAME=$name
ADDRESS=$(host_of "$address")
MEMBERS=${members#,}
CLUSTER=skein-${cluster#*=}
STATE=new
END
  chmod 755 "$name"
  chmod 644 "$name"/*.pem "$name"/*.env "$name"/*.service
done

echo "Copy $folder/NAME to /etc/skein-etcd on each machine. Keep $folder safe. The journal's URL:" >&2
etc=/etc/skein-etcd
echo "etcds://${endpoints#,}/skein?ca=$etc/ca.pem&cert=$etc/client.pem&key=$etc/client.key"
