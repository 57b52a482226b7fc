// Remembers the inputs of running maps while another job of the same map is being submitted (K17). Otherwise each of
// that job's parts would read all of them from the archive again.

import { hash } from "node:crypto";
import { limits } from "../../../../protocol/limits.ts";
import type { JobJson } from "../../../storage/archive/job-json.ts";
import type { ApiContext } from "../../http/handler.ts";
import { inputsFrom, tasksAtOnce } from "./earlier-tasks.ts";

const idleMs = 30_000;

interface Known {
  /** Eight bytes per input, outside the heap, because this memory does not count towards the limit of the state. */
  readonly pages: { readonly from: number; readonly digests: Float64Array }[];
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
  const known = byJob.getOrInsert(job.id, { pages: [], read: 0 });
  known.cancelExpiry?.();
  try {
    const [wanted, wantedDigests] = [new Set(keys), new Set(keys.map(digestOf))];
    const isWanted = ({ key }: { readonly key: string }) => wanted.has(key);
    for (const { from, digests } of known.pages) {
      if (!digests.some((digest) => wantedDigests.has(digest))) continue;
      // Different inputs may have the same digest.
      if ((await inputsFrom(master.archive, job, from, digests.length)).some(isWanted)) return true;
    }
    while (known.read < limits.resumeTasksMax) {
      const inputs = await inputsFrom(master.archive, job, known.read, tasksAtOnce);
      if (inputs.length === 0) break;
      const digests = Float64Array.from(inputs, ({ key }) => digestOf(key));
      known.pages.push({ from: known.read, digests });
      known.read += inputs.length;
      if (inputs.some(isWanted)) return true;
    }
    return false;
  } finally {
    known.cancelExpiry = clock.after(idleMs, () => byJob.delete(job.id));
  }
}

const digestOf = (key: string) => hash("sha256", key, "buffer").readUIntBE(0, 6);
