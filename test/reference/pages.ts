// The generated pages, by their paths in docs.

import { readFileSync } from "node:fs";
import { withFigures, withSpeed } from "../../bench/pages.ts";
import { readResults } from "../../bench/results.ts";
import { cliPage } from "./cli.ts";
import { errorsPage } from "./errors.ts";
import { limitsPage, readLimits } from "./limits.ts";
import { withMetrics } from "./metrics.ts";
import { sdkPage } from "./sdk.ts";

export const folder = new URL("../../docs/", import.meta.url);

const read = (path: string) => readFileSync(new URL(path, folder), "utf8");

export const pages: Readonly<Record<string, () => string | Promise<string>>> = {
  "reference/cli.md": cliPage,
  "reference/sdk.md": sdkPage,
  "reference/errors.md": errorsPage,
  "reference/limits.md": () => limitsPage(readLimits()),
  "reference/metrics.md": () => withMetrics(read("reference/metrics.md")),
  "performance.md": () => withFigures(read("performance.md"), readResults()),
  "../README.md": () => withSpeed(read("../README.md"), readResults()),
};
