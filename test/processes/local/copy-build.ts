/** Installs a copy of this build, which a test may change or delete. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

export const checkout = join(import.meta.dirname, "../../..");
export const manifest = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")) as {
  version: string;
  dependencies: object;
};

/** Returns the package's folder in the project's node_modules. Its dependencies are links. */
export function copyBuild(project: string, version = manifest.version): string {
  const root = join(project, "node_modules/skein");
  mkdirSync(root, { recursive: true });
  execFileSync("cp", ["-a", join(checkout, "dist"), root]);
  writeFileSync(join(root, "package.json"), JSON.stringify({ ...manifest, version }));
  for (const one of Object.keys(manifest.dependencies)) {
    mkdirSync(dirname(join(root, "..", one)), { recursive: true });
    symlinkSync(join(checkout, "node_modules", one), join(root, "..", one));
  }
  return root;
}
