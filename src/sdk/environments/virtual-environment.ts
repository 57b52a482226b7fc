// The first part of both Python recipes. It turns the layer into a virtual environment with the Python version that the
// project pins.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { shellWord } from "../../text/shell/command-line.ts";
import { readText, type PlannedFile } from "./layer-plan.ts";

export const neverSent = [".git", ".venv", ".env", ".npmrc", "__pycache__", "node_modules"];

// uv's own cache settings take precedence over XDG_CACHE_HOME.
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
 * The script takes `folder`, a path in the layer, as its first argument, and continues there. The first of `dirs`
 * that has a .python-version decides.
 */
export function virtualEnvironment(
  folder: string,
  dirs: readonly string[],
): { script: string; files: PlannedFile[] } {
  const file = dirs.map((dir) => join(dir, ".python-version")).find(existsSync);
  if (file === undefined) return { script: enter + create, files: [] };
  const source = readText(file);
  const [, request] = /^\s*([^\s#]+)/m.exec(source) ?? [];
  if (request === undefined) return { script: enter + create, files: [] };
  const files = [{ name: `${folder}/.python-version`, source }];
  return { script: enter + createPinned(request), files };
}

/**
 * pyenv pins a patch release, but few workers have that exact release, and any other patch release selects the same
 * packages. A missing version is only a warning, because the file may apply only to the submitter's machine, for example
 * if it names a virtualenv.
 */
function createPinned(request: string): string {
  const minor = /^\d+\.\d+(?=\.\d+$)/.exec(request)?.[0] ?? request;
  return `pin=${shellWord(request)} minor=${shellWord(minor)} met=
has() { uv python find "$1" > /dev/null 2>&1; }
if [ -n "$CONDA_PREFIX" ] && [ -x "$CONDA_PREFIX/bin/python" ]; then :
elif has "$pin"; then met=1
elif has "$minor"; then echo "$minor" > .python-version
else rm .python-version
fi
${create}found=$("$SKEIN_LAYER/bin/python" -V)
case "$met$found." in
  1* | "Python $pin."*) ;;
  *) echo "skein: .python-version asks for Python $pin, but this environment has $found. Install it on the worker, or set --conda python=VERSION." >&2 ;;
esac
`;
}
