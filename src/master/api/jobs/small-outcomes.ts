// Finds the outcomes of a small job that has ended, to send them with its end. Its caller then needs no second
// request.

import { limits } from "../../../protocol/limits.ts";
import { outcomeCount } from "../../../protocol/outcome-block.ts";
import { encodeRecord } from "../../../protocol/outcome-stream.ts";
import type { RecentBlock } from "../../deciding/hub.ts";
import type { Master } from "../../wiring/parts.ts";

const bytesMax = 4 * limits.inlineBytesMax;
const start = { index: 0, n: 0 };

/**
 * Returns a base64 outcome stream, or undefined if the job is not small. It returns a promise only if the job
 * ended too long ago for the hub. That promise never rejects.
 */
export function smallOutcomes(
  { hub, archive }: Pick<Master, "hub" | "archive">,
  job: number,
  tasks: number,
): string | undefined | Promise<string | undefined> {
  if (tasks > limits.smallJobTasksMax) return undefined;
  const recent = hub.recent(job);
  if (areAll(recent, tasks)) return encoded(recent);
  return archive.blocks(job, start, bytesMax).then(
    (blocks) => (areAll(blocks, tasks) ? encoded(blocks) : undefined),
    // The client then asks for the job's outcomes, and that request reports the error.
    () => undefined,
  );
}

function areAll(blocks: readonly RecentBlock[], tasks: number): boolean {
  return blocks.reduce((sum, { block }) => sum + outcomeCount(block), 0) === tasks;
}

function encoded(blocks: readonly RecentBlock[]): string | undefined {
  if (blocks.reduce((sum, { block }) => sum + block.length, 0) > bytesMax) return undefined;
  const records = blocks.map((at) => encodeRecord({ kind: "block", at, block: at.block }));
  return Buffer.concat(records).toString("base64");
}
