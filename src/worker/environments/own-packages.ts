// Uses the submitter's own packages in place of their layer, if this worker sees them. So a laptop needs no registry.
// Each new slot checks them again, and nothing is kept, because their owner may update them at any time.

import { delimiter } from "node:path";
import { linksName, packageLinks } from "../../files/bundle-layers.ts";
import { versionsDigest } from "../../files/installed-packages.ts";
import type { JobEnvironment } from "../../protocol/compute/environment.ts";
import type { Labels } from "../../protocol/model.ts";
import type { PreparedEnvironment } from "../slots/shared/prepared-environment.ts";

export interface Shortened extends JobEnvironment {
  readonly ownPackages?: Labels;
}

export function shortened(environment: JobEnvironment): Shortened {
  const { layers, revision } = environment;
  // A later build may need the real layer, and a revision asks for a new build.
  const last = layers.findLast(({ prepare }) => prepare);
  if (!last?.local || revision !== undefined) return environment;
  try {
    if (versionsDigest(last.local.packages) !== last.local.digest) return environment;
  } catch {
    return environment; // The folders are on another machine, or belong to another user.
  }
  return { layers: layers.filter((layer) => layer !== last), ownPackages: last.local.packages };
}

export function withOwnPackages(
  prepared: PreparedEnvironment,
  { ownPackages }: Shortened,
): PreparedEnvironment {
  if (!ownPackages) return prepared;
  const bins = Object.values(ownPackages).map((folder) =>
    folder.replace(/(?<=\/node_modules\/).*/, ".bin"),
  );
  const PATH = [...new Set(bins), prepared.variables["PATH"]].join(delimiter);
  const links = JSON.stringify(packageLinks(ownPackages));
  return { ...prepared, variables: { ...prepared.variables, PATH, [linksName]: links } };
}
