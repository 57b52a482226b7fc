// Warns an application if its jobs are stored in an ephemeral location, or not where its environment variables say. It
// takes Node's modules from `getBuiltinModule` for the same reason as launcher.ts.

import { volatileName } from "../../lib/files/file-systems.ts";
import { ancestorsOf, workingDir } from "./launcher.ts";
import { isTestProcess, realPath } from "./local-master.ts";

const { existsSync, statSync } = process.getBuiltinModule("node:fs");
const paths = process.getBuiltinModule("node:path");

export interface Application {
  readonly env: NodeJS.ProcessEnv;
  readonly isTest: boolean;
  readonly script: string | undefined;
  readonly cwd: string | undefined;
  readonly volatileName: typeof volatileName;
}

/** `dataDir` is a real path. */
export function dataWarnings(dataDir: string, app = ownApplication()): string[] {
  const journals = ["SKEIN_JOURNAL", "SKEIN_JOURNAL_FILE"].filter((name) => app.env[name]);
  const ignored = journals.map(
    (name) =>
      `${name} is set, but the option data ignores it and keeps the jobs in ${dataDir}. To use that journal, as jobs.sql requires, run \`skein master --database\` with its URL, and pass that as database instead of data.`,
  );
  if (app.env["SKEIN_CLUSTER"]?.trim()) {
    ignored.push(
      "SKEIN_CLUSTER is set, but the option data ignores it, because only a cluster on PostgreSQL can be named. Use the option database instead of data, or unset the variable.",
    );
  }
  try {
    const loss = whenLost(dataDir, app);
    return loss ? [`The jobs in ${dataDir} will be lost ${loss}`, ...ignored] : ignored;
  } catch {
    return ignored; // A folder has just been deleted.
  }
}

function ownApplication(): Application {
  const { env, argv } = process;
  // PM2 runs the application inside a script of its own.
  const script = env["pm_exec_path"] ?? argv[1];
  return { env, isTest: isTestProcess(), script, cwd: workingDir(), volatileName };
}

function whenLost(dataDir: string, app: Application): string | undefined {
  // In the form `env.NODE_ENV`, a bundler may replace it with the value at build time.
  const mode: unknown = Reflect.get(app.env, "NODE_ENV");
  const isProduction = mode === "production";
  if (mode === "development" || (app.isTest && !isProduction)) return undefined;
  const volatile = app.volatileName(dataDir);
  const harmless = isProduction
    ? ""
    : " In development you can ignore this, or hide it with NODE_ENV=development.";
  if (volatile === "overlayfs") {
    return `when the container is replaced, because the folder is in the container's own file system (overlayfs). To keep them, use the option database instead, or mount a persistent volume there.${harmless}`;
  }
  if (volatile) {
    return `when the machine or container restarts, because the folder is in memory (${volatile}). To keep them, use the option database instead, or give data a folder on a disk or a persistent volume.${harmless}`;
  }
  const release = isProduction && releaseFolders(app).find((dir) => isPartOf(dir, dataDir));
  if (!release) return undefined;
  return `at a deploy into a new directory, because the folder is inside the release ${release}. Stop the application and its master, move the folder out of the release, and give data its absolute path.`;
}

/** The package of the main script, or else its folder, and the package in which the application runs. */
function releaseFolders({ script, cwd }: Application): string[] {
  const isPackage = (dir: string) => existsSync(paths.join(dir, "package.json"));
  const folders = cwd && isPackage(cwd) ? [cwd] : [];
  if (script && paths.isAbsolute(script)) {
    // A framework's command, such as `next start`, is below the application's node_modules.
    const [dir = ""] = paths.dirname(realPath(script)).split(`${paths.sep}node_modules`);
    folders.push(ancestorsOf(dir).find(isPackage) ?? dir);
  }
  return folders.map(realPath);
}

/** A volume that is mounted inside the release outlives it. */
function isPartOf(release: string, dataDir: string): boolean {
  const isInside = dataDir.startsWith(release + paths.sep);
  return isInside && statSync(release).dev === statSync(dataDir).dev;
}
