#!/usr/bin/env node
// The `skein` command.
//
// Loading modules takes most of a start, so the build packs the daemons and the short commands into
// bundles (scripts/bundle.mjs). All other commands load the modules. This file imports nothing at its top,
// because every start would pay for it.

type Program = typeof import("./program.ts") & typeof import("./process/io.ts");

// npm only warns about `engines`, and an older Node would fail obscurely, perhaps long after the start. Bun and Deno
// report the version that they are compatible with.
if (Number.parseInt(process.versions.node, 10) < 26) {
  console.error(
    `Skein needs Node 26 or later, but ${process.execPath} provides ${process.version}. Upgrade it.`,
  );
  process.exit(1);
}

const argv = process.argv.slice(2);
// This comes before all loading, because a script may run `skein up &` and ask for the status at once.
if (process.env["SKEIN_PASS_URL"] && ["up", "master", "join"].includes(argv[0] ?? "")) {
  (await import("./process/own-cluster.ts")).noteOwnCluster(process.env);
}
const { runCli, processIo, endProcess } = loadBundle() ?? (await loadModules());
await endProcess(await runCli(argv, processIo()));

function loadBundle(): Program | undefined {
  const [first = "--help"] = argv;
  const isOverview = argv.length <= 1 && (first === "--help" || first === "-h");
  // --debug prints stack traces, which should name the modules.
  if (argv.find((word) => word === "--debug" || word === "--") === "--debug") return undefined;
  // Only the master's bundle has the code for PostgreSQL.
  if (first !== "master" && argv.some((word) => /^--database(=|$)/.test(word))) return undefined;
  if (!isOverview && !/^[a-z][a-z-]{0,20}$/.test(first)) return undefined;
  const file = `./bundles/${isOverview ? "skein" : `skein-${first}`}.cjs`;
  const bundledAt = writtenAt(file);
  if (bundledAt === undefined) return undefined;
  // In a checkout, `npm run dev` compiles without bundling. An installed package has no such files.
  const layers = process.getBuiltinModule("node:fs").readdirSync(new URL("..", import.meta.url));
  const compiledAt = layers
    .filter((name) => !name.includes("."))
    .map((layer) => writtenAt(`../${layer}/tsconfig.tsbuildinfo`));
  if (compiledAt.some((at) => at !== undefined && at > bundledAt)) return undefined;
  cacheCompiledCode();
  // A bundle exports what `loadModules` returns.
  return process.getBuiltinModule("node:module").createRequire(import.meta.url)(file) as Program;
}

/**
 * Saves about a fifth of a daemon's start. Whoever can write to the cache can run code in a master, so
 * it is kept inside this package, and not in Node's default folder in /tmp. Only the package's owner uses it, so that
 * `sudo skein` leaves no files that the owner cannot delete. Node ignores a folder that it cannot write to.
 */
function cacheCompiledCode(): void {
  const root = process
    .getBuiltinModule("node:url")
    .fileURLToPath(new URL("../..", import.meta.url));
  if (process.getBuiltinModule("node:fs").statSync(root).uid !== process.getuid?.()) return;
  const { enableCompileCache } = process.getBuiltinModule("node:module");
  enableCompileCache(`${root}node_modules/.cache/skein-compiled`);
}

function writtenAt(path: string): number | undefined {
  const { statSync } = process.getBuiltinModule("node:fs");
  return statSync(new URL(path, import.meta.url), { throwIfNoEntry: false })?.mtimeMs;
}

async function loadModules(): Promise<Program> {
  return { ...(await import("./program.ts")), ...(await import("./process/io.ts")) };
}
