// Builds a command's golden file, replacing the values that vary between runs.

import { readFile, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import { version } from "../../lib/version.ts";
import { jsonOf, transcriptOf, type Case, type Run } from "./transcript.fixture.ts";

export const goldenFolder = fileURLToPath(new URL(".", import.meta.url));

/** "job list" → "job-list.txt". */
export function fileOf(command: string): string {
  return `${command === "" ? "skein" : command.replaceAll(" ", "-")}.txt`;
}

export interface Golden {
  /** The full name: "job list". */
  readonly command: string;
  readonly lines: readonly Case[];
  readonly hasJson: boolean;
  readonly runOf: (one: Case) => Run;
  readonly scrub: (text: string) => string;
}

/** Compares a command with its golden file: --help, each case in every output style, and --json if supported. */
export async function checkGolden(golden: Golden): Promise<void> {
  const { command, lines, hasJson, runOf } = golden;
  const scrub = (text: string) => scrubbed(golden.scrub(text));
  const parts: string[] = [];
  for (const one of [{ line: `${command} --help`.trimStart() }, ...lines]) {
    parts.push(await transcriptOf(one, runOf(one), scrub));
  }
  const first = lines.find(({ json }) => json) ?? lines[0];
  if (hasJson && first && first.json !== false) {
    const one = { ...first, line: withJson(first.line) };
    parts.push(await jsonOf(one, runOf(one), scrub));
  }
  const text = parts.join("\n");
  const file = goldenFolder + fileOf(command);
  if (process.env["UPDATE_GOLDEN"]) await writeFile(file, text);
  else expect(text).toBe(await readFile(file, "utf8").catch(() => ""));
}

/** Inserts --json before any `--`. */
function withJson(line: string): string {
  return line.includes(" -- ") ? line.replace(" -- ", " --json -- ") : `${line} --json`;
}

/** The placeholder for the version is as wide as the version, so that columns stay aligned. */
function scrubbed(text: string): string {
  return withoutLog(text)
    .replaceAll(version, "1.23.4")
    .replaceAll(process.version, "v20.20.2")
    .replace(/127\.0\.0\.1:\d{5}/g, "127.0.0.1:17420")
    .replace(/\.localhost:\d{5}/g, ".localhost:17420")
    .replace(/skn_[\w-]{43}/g, `skn_${"x".repeat(43)}`)
    .replace(/tried for [\d.]+/g, "tried for 1.0")
    .replace(/within [\d.]+ m?s/g, "within 2 ms")
    .replace(/in [\d.]+ m?s \([\d,]+\/s\)/g, "in 0.1 s (30/s)")
    .replace(/"pid":\d+/g, '"pid":4711')
    .replace(/"port":\d{5}/g, '"port":17420')
    .replace(/\b[a-z0-9]{20}\b/g, "ckqyr7wmahypc9kknwhn")
    .replace(/"wall": \d+/g, '"wall": 1795176000000')
    .replace(/: \d+ KiB, up/g, ": 433 KiB, up")
    .replace(/"bytes": \d{5,}/g, '"bytes": 443045');
}

/** Log lines interleave unpredictably with other output, so the file shows only that there is a log. */
function withoutLog(text: string): string {
  const rest = text.replace(/^2│(\{"ts"|\d{4}-\d\d-\d\dT[\d:.]+Z (info|warn)).*\n/gm, "");
  return rest === text ? text : `${rest}2│(a log)\n`;
}
