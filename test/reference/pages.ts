// The generated pages of docs/reference, by their file names.

import { cliPage } from "./cli.ts";
import { allLimitsPage, limitsPage, readLimits } from "./limits.ts";
import { sdkPage } from "./sdk.ts";

export const folder = new URL("../../docs/reference/", import.meta.url);

export const pages: Readonly<Record<string, () => string | Promise<string>>> = {
  "cli.md": cliPage,
  "sdk.md": sdkPage,
  "limits.md": () => limitsPage(readLimits()),
  "all-limits.md": () => allLimitsPage(readLimits()),
};
