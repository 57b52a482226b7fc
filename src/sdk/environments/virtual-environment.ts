// The start of both Python recipes: it makes the layer a virtual environment, with the Python that the project pins.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { readText, type PlannedFile } from "./layer-plan.ts";

export const neverSent = [".git", ".venv", ".env", ".npmrc", "__pycache__", "node_modules"];

// uv's own settings for a cache win over XDG_CACHE_HOME.
const enter = `set -e
export XDG_CACHE_HOME="\${XDG_CACHE_HOME:-$SKEIN_DOWNLOADS}" UV_PYTHON_DOWNLOADS=never UV_COMPILE_BYTECODE=1
cd "$1"
shift
`;

// The packages of a conda layer stay visible.
const create = `if [ -n "$CONDA_PREFIX" ] && [ -x "$CONDA_PREFIX/bin/python" ]
then uv venv -q --allow-existing --system-site-packages --python "$CONDA_PREFIX/bin/python" "$SKEIN_LAYER"
else uv venv -q --allow-existing "$SKEIN_LAYER"
fi
`;

/**
 * The script takes `folder`, a path in the layer, as its first argument, and continues there. The first of `places`
 * that has a .python-version decides.
 */
export function virtualEnvironment(
  folder: string,
  places: readonly string[],
): { script: string; files: PlannedFile[] } {
  const file = places.map((place) => join(place, ".python-version")).find(existsSync);
  if (file === undefined) return { script: enter + create, files: [] };
  const source = readText(file);
  const [, first = ""] = /^\s*([^\s#]+)/m.exec(source) ?? [];
  // uv itself interprets any other request, such as "pypy@3.10".
  const script = enter + (/^\d+(\.\d+){0,2}$/.test(first) ? createPinned(first) : create);
  return { script, files: [{ name: `${folder}/.python-version`, source }] };
}

/** pyenv pins a patch release, which few workers have and which selects the same packages as any other. */
function createPinned(version: string): string {
  const minor = version.split(".", 2).join(".");
  return `has() { uv python find "$1" > /dev/null 2>&1; }
if [ -n "$CONDA_PREFIX" ] && [ -x "$CONDA_PREFIX/bin/python" ] || has ${version}; then :
elif has ${minor}; then echo ${minor} > .python-version
else
  echo ".python-version asks for Python ${version}, which this worker lacks. Install it there, or add --conda python=${minor}." >&2
  exit 1
fi
${create}found=$("$SKEIN_LAYER/bin/python" -V)
case "$found." in
  "Python ${version}."*) ;;
  *) echo "skein: .python-version asks for Python ${version}, but this environment has $found." >&2 ;;
esac
`;
}
