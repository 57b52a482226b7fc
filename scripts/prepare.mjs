// Runs by itself after `npm ci` in a checkout, and when npm installs Skein from a git URL: a checkout has no `dist`, and
// without it nothing that was installed would run. What is built already is left alone.
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "..");
const has = (path) => existsSync(join(root, path));

if (!has("dist/cli/main.js") || !has("dist/dashboard/index.html")) {
  if (has("node_modules/typescript") && has("node_modules/vite")) {
    const { status } = spawnSync("npm", ["run", "build"], { cwd: root, stdio: "inherit" });
    process.exitCode = status ?? 1;
  } else {
    // `npm ci --omit=dev` in a checkout: its `dist` may be about to be copied there.
    console.error("Skein is not built: that takes its development dependencies. Run `npm ci`.");
  }
}
