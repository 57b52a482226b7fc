// Makes the CLI executable and removes the output of deleted sources.
import { chmod, readdir, rm } from "node:fs/promises";
import { existsSync } from "node:fs";
import { join, sep } from "node:path";

const root = join(import.meta.dirname, "..");
const dist = join(root, "dist");

for (const path of await readdir(dist, { recursive: true }).catch(() => [])) {
  const name = path.replaceAll(sep, "/");
  const [, module] = /^(?!dashboard\/|commonjs\/|cli\/bundles\/)(.+?)(?:\.d\.ts|\.[cm]?js)$/.exec(name) ?? [];
  if (module === undefined) continue;
  if (!existsSync(join(root, "src", `${module}.ts`))) await rm(join(dist, path), { force: true });
}

await chmod(join(dist, "cli/main.js"), 0o755).catch((error) => {
  if (error.code !== "ENOENT") throw error;
});
