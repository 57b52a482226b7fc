// The recipe for Python packages from a requirements file. uv-project.ts has the one for uv.lock.

import { existsSync } from "node:fs";
import { basename, dirname, isAbsolute, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { withSlashes } from "../../lib/platform/paths.ts";
import { checkExists, invalid, readText, type LayerPlan, type PlannedFile } from "./layer-plan.ts";
import { uvProjectLayer } from "./uv-project.ts";
import { neverSent, virtualEnvironment } from "./virtual-environment.ts";

const install = `UV_PROJECT_ENVIRONMENT="$SKEIN_LAYER" uv "$@" --python "$SKEIN_LAYER/bin/python"`;

/** With `isChosen`, the conda layer names the version of Python. */
export function pythonLayer(path: string, isChosen = false): LayerPlan {
  const version = /^(?:python)?(\d+(?:\.\d+)*)$/.exec(path)?.[1];
  if (version !== undefined) {
    const hint = `To choose the Python version, use --conda python=${version}.`;
    throw invalid("python expects a requirements file or uv.lock, not a version.", hint);
  }
  if (["uv.lock", "pyproject.toml"].includes(basename(path))) return uvProjectLayer(path, isChosen);
  if (/\.(toml|py|whl|ya?ml)$|(poetry|pdm|Pipfile)\.lock$|Pipfile$/.test(path)) {
    const hint = "List the packages or wheels in requirements.txt, or run `uv lock`.";
    throw invalid(`${path} is neither a requirements file nor uv.lock.`, hint);
  }
  const found: PythonRequirements = { files: [], unpinned: [], names: new Map() };
  const args = ["sent", "pip", "install", "-r", addRequirements(found, path)];
  const isBelow = resolve(path).startsWith(join(process.cwd(), "/"));
  const dirs = [dirname(path), ...(isBelow ? ["."] : [])];
  const { script, files } = virtualEnvironment("sent", dirs, isChosen);
  const prepare = ["sh", "-c", script + install, "python", ...args];
  return { name: "python", files: [...found.files, ...files], prepare, unpinned: found.unpinned };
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
    lead === ""
      ? /^\.|\/|\.(whl|zip|tar\.gz)$/.test(withSlashes(path))
      : /^--?e(ditable|\b)|@/.test(lead);
  if (!isLinks && !isPackage) {
    if (/^\w/.test(line) && !/^[^;]*==[^*;]+(;|$)/.test(line)) found.unpinned.push(target);
    return line;
  }
  // Like pip, this resolves a package from the current folder, and searches for a folder of wheels beside the file first.
  const local = isLinks && existsSync(beside) ? beside : path;
  checkExists(local, file);
  return `${lead}./${addLocal(found, resolve(local))}${rest}`;
}

function addLocal(found: PythonRequirements, path: string): string {
  const plain = basename(path).replace(/[^\w.+!-]/g, "_");
  const name = found.names.get(path) ?? `${found.names.size}/${plain}`;
  if (!found.names.has(path))
    found.files.push({ name: `sent/${name}`, source: { path }, without: neverSent });
  found.names.set(path, name);
  return name;
}
