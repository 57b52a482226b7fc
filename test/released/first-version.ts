// The compiled code of the first version, installed in a temporary project with today's dependencies.

import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export interface FirstVersion extends Disposable {
  /** A folder in which `import "skein"` loads the first version. */
  readonly project: string;
  /** The main file of its command line. */
  readonly cli: string;
}

export function installFirstVersion(): FirstVersion {
  const project = mkdtempSync(join(tmpdir(), "skein-first-"));
  const folder = join(project, "node_modules", "skein");
  mkdirSync(folder, { recursive: true });
  execFileSync("tar", ["xzf", join(import.meta.dirname, "0.1.0", "package.tar.gz"), "-C", folder]);
  symlinkSync(join(import.meta.dirname, "..", "..", "node_modules"), join(folder, "node_modules"));
  writeFileSync(join(project, "package.json"), '{ "type": "module" }');
  return {
    project,
    cli: join(folder, "dist", "cli", "main.js"),
    [Symbol.dispose]: () => rmSync(project, { recursive: true }),
  };
}
