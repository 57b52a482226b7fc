// The recipe for Python packages, from a requirements file or from uv.lock. The layer is a virtual environment.

import { existsSync } from "node:fs";
import { basename, dirname, isAbsolute, join, posix, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { checkExists, invalid, readText, type LayerPlan, type PlannedFile } from "./layer-plan.ts";

// uv's own settings for a cache win over XDG_CACHE_HOME. The packages of a conda layer stay visible.
const script = `set -e
export XDG_CACHE_HOME="\${XDG_CACHE_HOME:-$SKEIN_DOWNLOADS}" UV_PYTHON_DOWNLOADS=never UV_COMPILE_BYTECODE=1
cd "$1"
shift
if [ -n "$CONDA_PREFIX" ] && [ -x "$CONDA_PREFIX/bin/python" ]
then uv venv -q --allow-existing --system-site-packages --python "$CONDA_PREFIX/bin/python" "$SKEIN_LAYER"
else uv venv -q --allow-existing "$SKEIN_LAYER"
fi
UV_PROJECT_ENVIRONMENT="$SKEIN_LAYER" uv "$@" --python "$SKEIN_LAYER/bin/python"`;

const run = ["sh", "-c", script, "python"];
const without = [".git", ".venv", ".env", ".npmrc", "__pycache__", "node_modules"];

export function pythonLayer(path: string): LayerPlan {
  const version = /^(?:python)?(\d+(?:\.\d+)*)$/.exec(path)?.[1];
  if (version !== undefined) {
    const hint = `To choose the Python version, use --conda python=${version}.`;
    throw invalid("python expects a requirements file or uv.lock, not a version.", hint);
  }
  if (basename(path) === "uv.lock") return fromLock(path);
  if (/\.(toml|py|whl|ya?ml)$|(poetry|pdm|Pipfile)\.lock$|Pipfile$/.test(path)) {
    const hint = "List the packages or wheels in requirements.txt, or run `uv lock`.";
    throw invalid(`${path} is neither a requirements file nor uv.lock.`, hint);
  }
  const found: PythonRequirements = { files: [], unpinned: [], names: new Map() };
  const prepare = [...run, "sent", "pip", "install", "-r", addRequirements(found, path)];
  return { name: "python", files: found.files, prepare, unpinned: found.unpinned };
}

function fromLock(path: string): LayerPlan {
  const lock = readText(path);
  const sources = lock.matchAll(/^source = \{ \w+ = "(?![\w+]+:\/\/|\.")([^"]+)"/gm);
  const all = [...new Set([...sources].map(([, local = ""]) => local))];
  const locals = all.filter((local) => !all.some((outer) => local.startsWith(`${outer}/`)));
  // The project lies so deep that each "../" stays inside the layer.
  const depth = Math.max(0, ...locals.map((local) => local.split("..").length - 1));
  const folder = `sent${"/project".repeat(depth)}`;
  const files: PlannedFile[] = [
    { name: `${folder}/uv.lock`, source: lock },
    { name: `${folder}/pyproject.toml`, source: readText(join(path, "../pyproject.toml"), path) },
  ];
  for (const local of locals) {
    if (isAbsolute(local)) {
      const hint = "Use a relative path in pyproject.toml, and run `uv lock`.";
      throw invalid(
        `${path} references ${local}, which is an absolute path on this machine.`,
        hint,
      );
    }
    const source = { path: join(dirname(path), local) };
    checkExists(source.path, path);
    files.push({ name: posix.join(folder, local), source, without });
  }
  const sync = ["sync", "--locked", "--no-dev", "--no-install-project", "--no-editable"];
  return { name: "python", files, prepare: [...run, folder, ...sync] };
}

interface PythonRequirements {
  readonly files: PlannedFile[];
  readonly unpinned: string[];
  /** The names in the layer, by absolute path. They are numbered, so that no path of this machine is in the hash. */
  readonly names: Map<string, string>;
}

/** Adds a file and all that it names, and returns its name in the layer. */
function addRequirements(found: PythonRequirements, path: string, namedBy?: string): string {
  const known = found.names.get(resolve(path));
  if (known !== undefined) return known;
  const name = `requirements-${found.names.size}.txt`;
  found.names.set(resolve(path), name);
  const text = readText(path, namedBy).replace(/(^|[ \t])#.*|\\\n/gm, "");
  const lines = text.split("\n").map((line) => sentLine(found, line.trim(), path));
  found.files.push({ name: `sent/${name}`, source: lines.join("\n") });
  return name;
}

/** An option or "name @", then a package or path, and then extras, markers and hashes. */
const lineParts =
  /^(--[\w-]+[\s=]+|-\w\s*|[\w.-]+(?:\[.*?\])?\s*@\s*)?(.*?)((?:\[|\s*;|\s+--|#).*)?$/;

function sentLine(found: PythonRequirements, line: string, file: string): string {
  const [, lead = "", quoted = "", rest = ""] = lineParts.exec(line) ?? [];
  const target = quoted.replace(/^(["'])(.*)\1$/, "$2");
  if (target === "" || target.includes("${") || /^(?!file:)[\w+]+:\/\//.test(target)) {
    if (/^git\+(?!.*@[\da-f]{40})/.test(target)) found.unpinned.push(target);
    return line;
  }
  const path = target.startsWith("file:///") ? fileURLToPath(target) : target.replace(/^file:/, "");
  const beside = isAbsolute(path) ? path : join(dirname(file), path);
  if (/^(-[rc]|--requirement|--constraint)/.test(lead))
    return lead + addRequirements(found, beside, file);
  const isLinks = /^(-f|--find-links)/.test(lead);
  const isPackage =
    lead === "" ? /^\.|\/|\.(whl|zip|tar\.gz)$/.test(path) : /^--?e(ditable|\b)|@/.test(lead);
  if (!isLinks && !isPackage) {
    if (/^\w/.test(line) && !/^[^;]*==[^*;]+(;|$)/.test(line)) found.unpinned.push(target);
    return line;
  }
  // Like pip, this looks for a package from the current folder, and for a folder of wheels beside the file first.
  const local = isLinks && existsSync(beside) ? beside : path;
  checkExists(local, file);
  return `${lead}./${addLocal(found, resolve(local))}${rest}`;
}

function addLocal(found: PythonRequirements, path: string): string {
  const plain = basename(path).replace(/[^\w.+!-]/g, "_");
  const name = found.names.get(path) ?? `${found.names.size}/${plain}`;
  if (!found.names.has(path)) found.files.push({ name: `sent/${name}`, source: { path }, without });
  found.names.set(path, name);
  return name;
}
