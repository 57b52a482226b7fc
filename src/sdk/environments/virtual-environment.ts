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

/** Any other request, such as the name of a virtualenv, may apply only to the submitter's machine. */
const versionRequest = /^(?:c?python|pypy|graalpy)?[-@<>=~]*\d/;

/**
 * The script takes `folder`, a path in the layer, as its first argument, and continues there. The first of `dirs`
 * that has a .python-version decides, unless the user has chosen a Python with conda.
 */
export function virtualEnvironment(
  folder: string,
  dirs: readonly string[],
  isChosen: boolean,
): { script: string; files: PlannedFile[] } {
  const file = dirs.map((dir) => join(dir, ".python-version")).find(existsSync);
  if (file === undefined) return { script: enter + create, files: [] };
  const source = readText(file);
  const [, request] = /^\s*([^\s#]+)/m.exec(source) ?? [];
  if (request === undefined) return { script: enter + create, files: [] };
  const files = [{ name: `${folder}/.python-version`, source }];
  const isBinding = !isChosen && versionRequest.test(request);
  return { script: enter + select(request, isBinding) + create, files };
}

/**
 * pyenv pins a patch release, but few workers have that exact release, and any other patch release selects the same
 * packages. uv would obey a file that is not met, so one that is not binding is removed.
 */
function select(request: string, isBinding: boolean): string {
  const minor = /^\d+\.\d+(?=\.\d+$)/.exec(request)?.[0] ?? request;
  const refuse = `echo "skein: .python-version asks for Python $pin, which is not installed. Install it on the worker, or add --conda python=VERSION." >&2; exit 1`;
  return `pin=${shellWord(request)} minor=${shellWord(minor)}
has() { uv python find "$1" > /dev/null 2>&1; }
unmet() { ${isBinding ? refuse : "rm .python-version"}; }
if [ -n "$CONDA_PREFIX" ] && [ -x "$CONDA_PREFIX/bin/python" ]
then case "$("$CONDA_PREFIX/bin/python" -V)." in "Python $minor."*) ;; *) unmet ;; esac
elif has "$pin"; then :
elif has "$minor"; then echo "$minor" > .python-version
else unmet
fi
`;
}
