// Finds Chromium on PATH.

import { accessSync, constants } from "node:fs";
import { delimiter, join } from "node:path";
import { skipBecause } from "./skips.ts";

/** The hint to print when tests are skipped because Chromium is missing. */
export const howToGetChromium = "put `chromium` on PATH; on Debian: apt-get install chromium";

const browsers = ["chromium", "chromium-browser", "google-chrome", "google-chrome-stable"];

/** Returns Chromium's path, or undefined if its tests are to be skipped. */
export function findChromium(): string | undefined {
  const found = onPath();
  if (found === undefined) skipBecause(howToGetChromium);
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
