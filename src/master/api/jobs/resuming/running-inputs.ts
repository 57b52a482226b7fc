// Remembers the inputs of running maps while another job of the same map is being submitted (K17). Otherwise each of
// that job's parts would read all of them from the archive again.

import { hash } from "node:crypto";
import { limits } from "../../../../protocol/limits.ts";
import type { JobJson } from "../../../storage/archive/job-json.ts";
import type { ApiContext } from "../../http/handler.ts";
import { inputsFrom, tasksAtOnce } from "./earlier-tasks.ts";

const idleMs = 30_000;

interface Known {
  readonly digests: Set<string>;
  /** The number of inputs that have been read. An open job may get more. */
  read: number;
  cancelExpiry?: () => void;
}

/** By the job's id. */
const knownOf = new WeakMap<ApiContext["master"], Map<string, Known>>();

/** The caller holds the map's lock, so no two calls for one job overlap. */
export async function hasAnyInput(
  { master, clock }: ApiContext,
  job: JobJson,
  keys: readonly string[],
): Promise<boolean> {
  const byJob = knownOf.getOrInsert(master, new Map());
  const known = byJob.getOrInsert(job.id, { digests: new Set(), read: 0 });
  known.cancelExpiry?.();
  try {
    const wanted = new Set(keys.map(digestOf));
    if (!wanted.isDisjointFrom(known.digests)) return true;
    while (known.read < limits.resumeTasksMax) {
      const inputs = await inputsFrom(master.archive, job, known.read, tasksAtOnce);
      if (inputs.length === 0) break;
      const digests = inputs.map(({ key }) => digestOf(key));
      for (const digest of digests) known.digests.add(digest);
      known.read += digests.length;
      if (digests.some((digest) => wanted.has(digest))) return true;
    }
    return false;
  } finally {
    known.cancelExpiry = clock.after(idleMs, () => byJob.delete(job.id));
  }
}

const digestOf = (key: string) => hash("sha256", key, "base64");
