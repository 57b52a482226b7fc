// Chooses the folder of `data: true`, and tells the developer about it (M9).
// It takes Node's modules from `getBuiltinModule` for the same reason as launcher.ts.

import { canonicalPath, pointedTo, stateDirOf } from "../../locations/project-data.ts";
import { statePointerName, usualName } from "../../locations/project-data.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { printLine } from "./problem-printer.ts";

const { existsSync } = process.getBuiltinModule("node:fs");
const paths = process.getBuiltinModule("node:path");

export interface StateData {
  readonly dataDir: string;
  readonly warnings: readonly string[];
}

/**
 * Call this at the first use, because a build also creates the worker, under NODE_ENV=production.
 * @throws SkeinError `invalid`
 */
export function chooseStateData(root: string, env = process.env): StateData {
  // In the form `env.NODE_ENV`, a bundler may replace it with the value at build time.
  if (Reflect.get(env, "NODE_ENV") === "production") {
    const message =
      "data: true cannot be used with NODE_ENV=production, because a new container or release directory would start without the jobs.";
    throw new SkeinError("invalid", message, {
      hint: "Use the option database instead, or give data an absolute path on a persistent volume.",
    });
  }
  const dataDir = stateDirOf(root, env);
  if (dataDir === undefined) {
    throw new SkeinError("invalid", "data: true needs a home directory, but this user has none.", {
      hint: "Set XDG_STATE_HOME to an absolute path, or give data a path outside the project.",
    });
  }
  return { dataDir, warnings: warningsOf(root, dataDir) };
}

function warningsOf(root: string, dataDir: string): string[] {
  const hasOtherJobs = (dir: string) =>
    existsSync(paths.join(dir, "launcher")) && canonicalPath(dir) !== canonicalPath(dataDir);
  const stop = (dir: string) => `\`npx skein master stop --data ${shellWord(dir)}\``;
  const warnings = [...pointedTo(root), paths.join(root, usualName)]
    .filter(hasOtherJobs)
    .map(
      (dir) =>
        `The jobs in ${dir} do not run, because data: true uses another folder. To keep them, pass that path as data. To discard them, run ${stop(dir)}, and delete that folder.`,
    );
  for (const dir of pointedTo(root, statePointerName).filter(hasOtherJobs)) {
    warnings.push(
      `The jobs in ${dir} do not run here, because the project was moved or copied, or the state directory has changed. To take them over, stop the application, run \`npx skein master stop\` and ${stop(dir)}, delete ${dataDir}, and move their folder to that path.`,
    );
  }
  if (dataDir.startsWith(root + paths.sep)) {
    warnings.push(
      `The state directory is inside the project ${root}, so a dev server or a copy can expose its jobs and tokens. Set XDG_STATE_HOME to a folder outside it.`,
    );
  }
  return warnings;
}

/** Once per process, even if a hot reload evaluates this module again. It is no `problem`, since nothing is wrong. */
export function announce({ dataDir }: StateData): void {
  const mark = Symbol.for(`skein.announced ${dataDir}`);
  if (Reflect.has(globalThis, mark)) return;
  Reflect.set(globalThis, mark, true);
  printLine(
    `Jobs are stored in ${dataDir} (to reset: stop the application, run \`npx skein master stop\`, and delete that folder).`,
  );
}
