// Builds `dist` after `npm ci`, and otherwise only if it is missing, as when npm installs Skein from a git URL.
// The demo runs this script too, so that it does not build a second time.
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "..");
const has = (path) => existsSync(join(root, path));

const isBuilt = has("dist/cli/main.js") && has("dist/dashboard/index.html");

if (!isBuilt || process.env.npm_command === "ci") {
  if (has("node_modules/typescript") && has("node_modules/vite")) {
    // On Windows, npm is a batch file, which only a shell can run.
    const { status, error } = spawnSync("npm run build", { cwd: root, stdio: "inherit", shell: true });
    if (error) throw error;
    process.exitCode = status ?? 1;
  } else if (!isBuilt) {
    // This is `npm ci --omit=dev` in a checkout. Do not fail, because `dist` may be copied in later.
    console.error("Skein is not built: that takes its development dependencies. Run `npm ci`.");
  }
}
