// Finds the packages whose install scripts a project has approved in the settings of pnpm, Yarn or Bun. npm 12 skips
// every script that its own `allowScripts` does not name, and reports success.

import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { manifestIn } from "../../files/installed-packages.ts";

/** Returns undefined if neither the project nor a workspace above it has such a setting. */
export function approvalsOf(folder: string): string[] | undefined {
  const { pnpm, trustedDependencies, dependenciesMeta = {} } = manifestIn(folder);
  const ofYarn = Object.keys(dependenciesMeta).filter((name) => dependenciesMeta[name]?.built);
  const allowed = pnpm?.allowBuilds && Object.entries(pnpm.allowBuilds).filter(([, is]) => is);
  const lists = [
    pnpm?.onlyBuiltDependencies,
    allowed?.map(([name]) => name),
    ...listsOfWorkspace(join(folder, "pnpm-workspace.yaml")),
    trustedDependencies,
    ofYarn.length > 0 ? ofYarn : undefined,
  ].filter((list) => Array.isArray(list));
  // An entry may be restricted to versions, as in "sharp@0.34.1".
  if (lists.length > 0) return lists.flat().map((one) => String(one).replace(/(?<=.)@.*/, ""));
  return folder === dirname(folder) ? undefined : approvalsOf(dirname(folder));
}

/** Reads `onlyBuiltDependencies`, which is a list, and `allowBuilds`, which maps names to booleans. */
function listsOfWorkspace(file: string): string[][] {
  if (!existsSync(file)) return [];
  const text = readFileSync(file, "utf8").replace(/^\ufeff|\r|(^|[ \t]+)#.*/gm, "");
  const settings = text.matchAll(
    /^(?:onlyBuiltDependencies|allowBuilds):(.*(?:\n(?:[ \]}-].*)?$)*)/gm,
  );
  return [...settings].map(([, value = ""]) =>
    value
      .split(/[\n,]/)
      .map((item) =>
        item
          .replace(/^\s*- |["'[\]{}]/g, "")
          .trim()
          .replace(/\s*:\s*true$/, ""),
      )
      .filter((name) => name !== "" && !name.includes(":")),
  );
}
