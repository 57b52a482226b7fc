// The version of this package, from package.json, and the comparison of versions.

import { readFileSync } from "node:fs";

export const version: string = readVersion();

/** A release is newer than its prereleases. */
export function isOlder(one: string, other: string): boolean {
  const key = (text: string) => (text.includes("-") ? text : `${text}-z`);
  return key(one).localeCompare(key(other), "en", { numeric: true }) < 0;
}

function readVersion(): string {
  const file = new URL("../../package.json", import.meta.url);
  const data = JSON.parse(readFileSync(file, "utf8")) as { version?: unknown };
  return typeof data.version === "string" ? data.version : "0.0.0";
}
