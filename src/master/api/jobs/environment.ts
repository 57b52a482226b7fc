// Completes a submitted environment. Workers trust a layer's hash, so only the master computes it.

import { hash } from "node:crypto";
import type { z } from "zod";
import type { State } from "../../../core/state.ts";
import { type PosixFeature, posixRefusal } from "../../../lib/platform/refusals.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { environmentSchema } from "../../../protocol/job-spec.ts";
import { limits } from "../../../protocol/limits.ts";
import {
  computeLabel,
  prepareLabel,
  type JobEnvironment,
  type JobSpec,
  type Needs,
} from "../../../protocol/model.ts";
import { runsOnWindows } from "../../../protocol/model/workers.ts";

/** @throws SkeinError `too_large` */
export function hashLayers(sent: z.output<typeof environmentSchema>): JobEnvironment {
  if (sent.layers.length > limits.layersMax) {
    const message = `An environment can have at most ${limits.layersMax} layers, not ${sent.layers.length}.`;
    throw new SkeinError("too_large", message, { hint: "Merge some of the layers." });
  }
  let before = "";
  const layers = sent.layers.map((layer) => {
    if (layer.files.length > limits.commandFilesMax) {
      const message = `Layer ${layer.name} has more than ${limits.commandFilesMax} files or directories.`;
      throw new SkeinError("too_large", message, {
        hint: "Send their parent directory instead, which counts as one.",
      });
    }
    const files = layer.files.map((one) => [one.name, one.hash, one.encoding, !!one.executable]);
    before = hash("sha256", JSON.stringify([before, files, layer.prepare, sent.revision]));
    return { ...layer, hash: before };
  });
  return { ...sent, layers };
}

/** Adds the hidden label that these options need. Stored specs have it, and the cache key includes it. */
export function computeNeeds(
  needs: Needs,
  { environment, cache, retry }: Partial<Pick<JobSpec, "environment" | "cache" | "retry">>,
): Needs {
  if ((environment ?? cache ?? retry?.memoryMax) === undefined) return needs;
  const { name, value } = environment ? prepareLabel : computeLabel;
  return { ...needs, required: { ...needs.required, [name]: value } };
}

/**
 * A master on Windows serves a developer's machine, where this work would wait forever unless a worker from another
 * system has joined. The client's own system does not matter.
 *
 * @throws SkeinError `invalid`
 */
export function requirePosixWorker({ workers }: State, feature: PosixFeature): void {
  const refusal = posixRefusal(feature);
  if (refusal && [...workers.values()].every(({ info }) => runsOnWindows(info)))
    throw new SkeinError("invalid", refusal.message, { hint: refusal.hint });
}

/** `local` says where the submitter's project lies, which is no part of the work. */
export function withoutLocal(spec: JobSpec): JobSpec {
  const { environment } = spec;
  if (!environment) return spec;
  const layers = environment.layers.map(({ local: _local, ...layer }) => layer);
  return { ...spec, environment: { ...environment, layers } };
}
