// Uses the submitter's own packages in place of their layer, if this worker sees them. So a laptop needs no registry.
// Each new slot checks them again, and nothing is kept, because their owner may update them at any time.

import { delimiter } from "node:path";
import { linksName, packageLinks } from "../../files/bundle-layers.ts";
import { versionsDigest } from "../../files/installed-packages.ts";
import type { JobEnvironment, Layer } from "../../protocol/compute/environment.ts";
import type { PreparedEnvironment } from "../slots/common/prepared-environment.ts";

/** `layers` is not shortened, because the children of a task inherit it. */
export interface Shortened extends JobEnvironment {
  readonly skipped?: Layer;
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
  return { ...environment, skipped: last };
}

export function layersToBuild(environment: Shortened | undefined): Layer[] {
  return environment?.layers.filter((layer) => layer !== environment.skipped) ?? [];
}

export function withOwnPackages(
  prepared: PreparedEnvironment,
  { skipped }: Shortened,
): PreparedEnvironment {
  const ownPackages = skipped?.local?.packages;
  if (!ownPackages) return prepared;
  const bins = Object.values(ownPackages).map((folder) =>
    folder.replace(/(?<=\/node_modules\/).*/, ".bin"),
  );
  const PATH = [...new Set(bins), prepared.variables["PATH"]].join(delimiter);
  const links = JSON.stringify(packageLinks(ownPackages));
  return { ...prepared, variables: { ...prepared.variables, PATH, [linksName]: links } };
}
