// Finds Chromium on PATH or, with CI=true, installs Debian's `chromium` package. Unlike etcd, it cannot just
// be unpacked, because it needs about fifty libraries from the same release.

import { spawnSync } from "node:child_process";
import { accessSync, constants } from "node:fs";
import { delimiter, join } from "node:path";

/** The hint to print when tests are skipped because Chromium is missing. */
export const howToGetChromium = "put `chromium` on PATH; on Debian: apt-get install chromium";

const browsers = ["chromium", "chromium-browser", "google-chrome", "google-chrome-stable"];
const isCi = process.env["CI"] === "true";

/**
 * Returns Chromium's path, or undefined. With CI=true it throws instead, so that skipped tests cannot look
 * like a pass.
 */
export function findChromium(): string | undefined {
  const found = onPath() ?? (isCi && installed() ? onPath() : undefined);
  if (found === undefined && isCi) throw new Error(`no Chromium to test with: ${howToGetChromium}`);
  return found;
}

/** Prefers the headless shell, which opens a page with a fraction of the work, but has no certificate store. */
export function findLightChromium(): string | undefined {
  return onPath(["chromium-headless-shell"]) ?? findChromium();
}

function onPath(names = browsers): string | undefined {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  return folders.flatMap((folder) => names.map((name) => join(folder, name))).find(mayRun);
}

function mayRun(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

function installed(): boolean {
  if (process.platform !== "linux" || process.getuid?.() !== 0) return false;
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  const apt = (...args: string[]): boolean =>
    spawnSync("apt-get", args, { stdio: "ignore", timeout: 200_000, env }).status === 0;
  const install = ["install", "-y", "--no-install-recommends", "chromium", "fonts-dejavu-core"];
  return apt(...install) || (apt("update") && apt(...install));
}
