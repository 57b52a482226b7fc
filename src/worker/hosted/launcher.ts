// Finds the installed package, and runs its launcher (src/cli/launcher) as a direct child of the application. Call it
// on the main thread, because the worker's thread has neither the application's variables nor a file of its own.
//
// This file ends up in applications' bundles. It takes Node's modules from `getBuiltinModule`, because a bundler
// would otherwise follow its search for the package, and copy the entire project into the build.

import { asError } from "../../lib/as-error.ts";
import { SkeinError, type Problem } from "../../protocol/errors.ts";
import { checkNotCompiled, launcherMark } from "../../sdk/own-runtime.ts";

const { execFile } = process.getBuiltinModule("node:child_process");
const { existsSync, readFileSync } = process.getBuiltinModule("node:fs");
const paths = process.getBuiltinModule("node:path");
const { fileURLToPath } = process.getBuiltinModule("node:url");

/** The option of `createWorker` that needs the launcher. */
type Option = "data" | "database";

interface LaunchOptions {
  readonly flags: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly input?: string;
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

type Printed<Result> = Partial<Result & { readonly error: Problem }>;

interface Launched<Result> {
  readonly printed: Printed<Result>;
  /** The reason why the launcher printed no result. */
  readonly said: string;
  /** It has failed with an exit code. Without one, it was killed, or the system was out of resources. */
  readonly hasExited: boolean;
}

/** Never rejects. */
export function launch<Result>(cli: string, options: LaunchOptions): Promise<Launched<Result>> {
  const { flags, env, input, timeoutMs: timeout, signal } = options;
  const args = [cli, "master", "--ensure", "--json", ...flags];
  // Node cannot load packages in a working directory that was deleted.
  const cwd = existsSync(workingDir() ?? "") ? undefined : paths.parse(cli).root;
  const how = { cwd, env, timeout, killSignal: "SIGKILL", windowsHide: true } as const;
  return new Promise<Launched<Result>>((resolve) => {
    const kill = () => child.kill(how.killSignal);
    const child = execFile(process.execPath, args, how, (failure, stdout, stderr) => {
      signal?.removeEventListener("abort", kill);
      const said = String(stderr.trim() || failure?.signal || failure?.message);
      resolve({ printed: parse(stdout), said, hasExited: typeof failure?.code === "number" });
    });
    signal?.addEventListener("abort", kill);
    // If the child exits without reading its input, its exit status is more informative than the broken pipe.
    if (input !== undefined) child.stdin?.on("error", () => {}).end(input);
  }).catch((error: unknown) => ({ printed: {}, said: asError(error).message, hasExited: false }));
}

function parse<Result>(stdout: string): Printed<Result> {
  try {
    return JSON.parse(stdout) as Printed<Result>;
  } catch {
    return {}; // It failed before it could print anything.
  }
}

/** @throws SkeinError `invalid` */
export function checkLaunchable(option: Option): void {
  checkNotCompiled(`The option \`${option}\``);
  // The launcher runs without Yarn's loader, whose file handles cannot sync. A master could make nothing durable.
  if (process.versions["pnp"] === undefined) return;
  throw new SkeinError("invalid", `The option \`${option}\` does not work with Yarn Plug'n'Play.`, {
    hint: `Run \`yarn config set nodeLinker node-modules\` and \`yarn install\`. Or use \`url\` and \`token\` instead of \`${option}\`.`,
  });
}

/** The application's loaders, debugger, coverage and tracing must not reach the launcher or the master. */
export function launcherEnv(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  // Windows ignores the case of these names.
  const own =
    /^(NODE_OPTIONS$|WATCH_REPORT_DEPENDENCIES$|FORCE_COLOR$|SKEIN_(?!MASTER_MEMORY$|FEATURE_LEVEL$)|OTEL_)/i;
  const kept = Object.entries(env).filter(([name]) => !own.test(name));
  // Node passes this one on unless it is set.
  return { ...Object.fromEntries(kept), ...launcherMark, NODE_V8_COVERAGE: "" };
}

/** The paths above which the application's own copy of the package may be. */
export function ownPaths(): (string | undefined)[] {
  return [ownFile(), process.argv[1], workingDir()];
}

/** Searches upward from each path, as Node does. A bundler would rewrite `require.resolve`. */
export function findCli(starts: readonly (string | undefined)[], option: Option): string {
  const known = starts.flatMap((start) => (start && paths.isAbsolute(start) ? start : []));
  for (const dir of known.flatMap(ancestorsOf)) {
    for (const root of [dir, paths.join(dir, "node_modules", "skein")]) {
      const cli = paths.join(root, "dist", "cli", "main.js");
      if (existsSync(cli) && isSkein(root)) return cli;
    }
  }
  const message = `The option \`${option}\` needs the installed package skein, but there is no complete node_modules/skein in or above ${known.join(" or ")}.`;
  throw new SkeinError("invalid", message, {
    hint: `Install the package where the application runs, because a bundle does not contain Skein's commands. Or use \`url\` and \`token\` instead of \`${option}\`.`,
  });
}

export function ancestorsOf(path: string): string[] {
  const parent = paths.dirname(path);
  return parent === path ? [path] : [path, ...ancestorsOf(parent)];
}

function isSkein(root: string): boolean {
  try {
    const text = readFileSync(paths.join(root, "package.json"), "utf8");
    return (JSON.parse(text) as { readonly name?: unknown }).name === "skein";
  } catch {
    return false; // It is not a package.
  }
}

/** Only the stack names this file in an ES module, in CommonJS and in a bundle alike. */
function ownFile(): string | undefined {
  const frame = /(?:\(|at )((?:file:|[A-Z]:)?[/\\].+):\d+:\d+\)?$/m;
  const [, file] = frame.exec(String(new Error("here").stack)) ?? [];
  return file?.startsWith("file:") ? fileURLToPath(file) : file;
}

export function workingDir(): string | undefined {
  try {
    return process.cwd();
  } catch {
    return undefined; // It was deleted, as a deploy does with the previous release.
  }
}
