#!/bin/sh
# Installs the unpacked package that contains this script into a new directory, laid out like a global install:
#
#     sh package/deploy/docker/install.sh /opt/skein
#
# `npm install --global` would ignore the lockfile, and take the newest versions of indirect dependencies.
set -eu
package=$(cd "$(dirname "$0")/../.." && pwd)
mkdir "${1:?name the directory to install into}"
cd "$1"
mkdir bin lib

# Skein finds its optional packages in the node_modules that contains it.
cp "$package/deploy/docker/optional/package.json" "$package/deploy/docker/optional/package-lock.json" lib
(cd lib && npm ci --ignore-scripts)

cp -R "$package" lib/node_modules/skein
ln -s ../lib/node_modules/skein/dist/cli/main.js bin/skein
cd lib/node_modules/skein
chmod +x dist/cli/main.js
# The build has recorded the locked production dependencies, which `npm pack` leaves out.
node -e '
  const { manifest, shrinkwrap } = JSON.parse(fs.readFileSync("dist/package-contents.json"));
  fs.writeFileSync("package.json", JSON.stringify(manifest, null, 2));
  fs.writeFileSync("package-lock.json", JSON.stringify(shrinkwrap, null, 2));
'
npm ci --ignore-scripts
