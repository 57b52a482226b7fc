// The recipe for conda packages. Any change to the script makes every worker rebuild such layers.

import { invalid, readText, type LayerPlan } from "./layer-plan.ts";

/**
 * Prints the variables as members of a JSON object, without those of the shell and the installer. The worker's own
 * part of PATH becomes "$PATH", because it may change while the layer stays.
 */
const printVariables = String.raw`BEGIN {
  for (i = 1; i < 93; i++) if (i < 32 || i == 34 || i == 92) code[sprintf("%c", i)] = sprintf("\\u%04x", i)
  count = split(ENVIRON["PATH"], entries, ":")
  for (i = 1; i <= count; i++) {
    entry = index(":" ENVIRON["_path"] ":", ":" entries[i] ":") ? "$PATH" : entries[i]
    if (entry !~ /condabin$/ && !seen[entry]++) path = path ":" entry
  }
  ENVIRON["PATH"] = substr(path, 2)
  for (name in ENVIRON) {
    if (name !~ /^[A-Za-z][A-Za-z0-9_]*$/ || name ~ /^(PWD|OLDPWD|PS1|LC_ALL|SHLVL|MAMBA_.*)$/) continue
    text = ""
    for (i = 1; i <= length(ENVIRON[name]); i++) { c = substr(ENVIRON[name], i, 1); text = text (c in code ? code[c] : c) }
    print "\"" name "\":\"" text "\""
  }
}`;

// The layer's folder already has files, so `create` would refuse it. An empty history makes it a valid prefix for
// `install`.
// With --quiet, micromamba would not say why it fails. Its `run` continues after a failed activation.
// A fresh Miniconda refuses its default channels until somebody accepts their terms, which Skein must not do.
const script = `set -e
export XDG_CACHE_HOME="\${XDG_CACHE_HOME:-$SKEIN_DOWNLOADS}" CONDA_REGISTER_ENVS=false MAMBA_REGISTER_ENVS=false
install="install -y" settings="config list"
if ! tool=$(command -v micromamba); then
  tool=conda settings="config --show-sources"
  case "$2" in *.yml) install="env update" ;; esac
fi
"$tool" $settings | grep -q '^pkgs_dirs' || export CONDA_PKGS_DIRS="\${CONDA_PKGS_DIRS:-$SKEIN_DOWNLOADS/pkgs}"
mkdir conda-meta
: > conda-meta/history
errors="$SKEIN_DOWNLOADS/errors"
if [ "$tool" != conda ]; then "$tool" $install -p "$SKEIN_LAYER" "$@"
elif conda $install -p "$SKEIN_LAYER" "$@" 2> "$errors"; then cat "$errors" >&2
elif ! grep -q CondaToS "$errors"; then cat "$errors" >&2; exit 1
elif [ "$install" = "env update" ]; then
  cat "$errors" >&2
  echo "Accept these terms on the worker, or install micromamba there, or list only conda-forge and nodefaults as channels." >&2
  exit 1
else
  echo "skein: This worker has not accepted the terms of conda's default channels, so it uses only conda-forge." >&2
  conda $install -p "$SKEIN_LAYER" --override-channels -c conda-forge "$@"
fi
cd "$SKEIN_DOWNLOADS"
printf %s '${printVariables}' > print.awk
export _path="$PATH"
awk -f print.awk > before
"$tool" run -p "$SKEIN_LAYER" sh -c 'awk -f print.awk > after'
grep -q '^"CONDA_PREFIX"' after || { echo "$tool could not activate the environment." >&2; exit 1; }
awk 'BEGIN { print "{" } NR == FNR { old[$0]; next } !($0 in old) { print comma $0; comma = "," } END { print "}" }' before after > "$SKEIN_LAYER/variables.json"`;

const run = ["sh", "-c", script, "conda"];

export function condaLayer(given: readonly string[]): LayerPlan {
  const file = given.find((one) => /^\.{0,2}\/|\.(ya?ml|txt|lock)$/i.test(one));
  if (file !== undefined && given.length > 1)
    throw invalid(
      "conda accepts either one file or a list of packages.",
      `List all packages in ${file}.`,
    );
  if (file !== undefined) return fromFile(file);
  const specs = [...new Set(given.map((spec) => checkSpec(spec.trim())))].sort();
  return { name: "conda", files: [], prepare: [...run, ...specs], unpinned: unpinned(specs) };
}

/** Whether a spec or a URL names a version of Python. Otherwise conda may install any, as another package's dependency. */
export function choosesPython({ prepare = [], files }: LayerPlan): boolean {
  const sources = files.map((file) => "source" in file && file.source);
  return [...prepare.slice(run.length), ...sources].some(
    (text) => typeof text === "string" && /(?<![\w-])python[ =<>~-]+\d/.test(text),
  );
}

function checkSpec(spec: string): string {
  const shown = JSON.stringify(spec);
  if (spec.startsWith("-")) {
    const hint = "Options are not forwarded. To choose a channel, use CHANNEL::PACKAGE.";
    throw invalid(`The conda package ${shown} begins with a dash.`, hint);
  }
  if (!/^[\w.:-]+([=<>][^\s,]+)?[\s,]+[a-z]/i.test(spec)) return spec;
  const hint = 'List each separately: --conda python --conda numpy, or conda: ["python", "numpy"].';
  throw invalid(`${shown} is more than one conda package.`, hint);
}

/** An item that is a relative path, or an option of pip that is followed by no address. */
const namesLocalFile =
  /^[ \t]*- +["']?((-[rec]|--(requirement|editable|constraint))(?!.*:\/\/)|\.{1,2}(\/|$))/m;

function fromFile(path: string): LayerPlan {
  const text = readText(path);
  const bare = text.replace(/(^|[ \t]+)#.*/gm, "");
  if (namesLocalFile.test(bare)) {
    const hint = "Put local packages and includes into a requirements file, for --python.";
    throw invalid(`${path} references other local files, which would not be sent.`, hint);
  }
  // The installers detect a file's format by its extension.
  const isYaml = /\.ya?ml$/i.test(path) || /^dependencies:/m.test(bare);
  const name = `packages${/-lock\.ya?ml$/.test(path) ? "-lock" : ""}.${isYaml ? "yml" : "txt"}`;
  const listed = isYaml ? (/^dependencies:(.*(\n([ -].*)?)*)/m.exec(bare)?.[1] ?? "") : bare;
  const specs = listed.split(/\n|,\s*(?=[a-z])/).map((one) => one.replace(/^[\s[-]+|["'\]]/g, ""));
  const files = [{ name, source: text }];
  return { name: "conda", files, prepare: [...run, "--file", name], unpinned: unpinned(specs) };
}

/** For conda, `=3.12` means any 3.12.x. */
function unpinned(specs: readonly string[]): string[] {
  const pinned = /:\/\/(?!.*::)|:$|==[^*]+$|\w[= ](\d+\.\d+\.\w[^*|]*|[\w.]+[= ]\w+)$/;
  return specs.filter((spec) => /^\w/.test(spec) && !pinned.test(spec.trim()));
}
