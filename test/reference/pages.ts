// The generated pages, by their paths in docs.

import { cliPage } from "./cli.ts";
import { errorsPage } from "./errors.ts";
import { allLimitsPage, limitsPage, readLimits } from "./limits.ts";
import { sdkPage } from "./sdk.ts";

export const folder = new URL("../../docs/", import.meta.url);

export const pages: Readonly<Record<string, () => string | Promise<string>>> = {
  "reference/cli.md": cliPage,
  "reference/sdk.md": sdkPage,
  "reference/errors.md": errorsPage,
  "reference/limits.md": () => limitsPage(readLimits()),
  "reference/all-limits.md": () => allLimitsPage(readLimits()),
};
