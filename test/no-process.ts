// Keeps processes within the gate's cap: a unit test that starts a process fails, and is told where it belongs.

import childProcess from "node:child_process";
import { syncBuiltinESMExports } from "node:module";

const mark = Symbol.for("skein.test.no-process");

// Files share a process, and each of them runs this module.
if (!(mark in childProcess)) {
  for (const name of [
    "spawn",
    "spawnSync",
    "execFile",
    "execFileSync",
    "execSync",
    "fork",
  ] as const) {
    const start = childProcess[name] as (...args: unknown[]) => unknown;
    const guarded = (program: string, ...rest: unknown[]) => {
      // A thread that runs from its source is compiled by esbuild.
      if (program.includes("esbuild")) return start(program, ...rest);
      throw new Error(
        `A unit test starts ${program}. Move it to test/processes, and run: npm run costs -- FILE`,
      );
    };
    Object.assign(childProcess, { [name]: guarded, [mark]: true });
  }
  syncBuiltinESMExports();
}
