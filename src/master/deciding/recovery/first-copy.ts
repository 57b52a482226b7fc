// The first start of a master that has joined (M4). It neither serves nor stands for election until it has
// the snapshot, the archive and all payloads that masters keep, because the cluster will count it as a full copy.

import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { delay } from "../../../lib/abort.ts";
import type { JoinedMaster } from "../../../locations/joined-master.ts";
import { journalFile } from "../../../locations/journal-file.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { PayloadCopies } from "../../masters/payloads/payload-copies.ts";
import { catchUp, type CatchUpOptions } from "./catch-up.ts";

/** A payload counts as lost after this many rounds without progress. */
const stalledRoundsMax = 5;
const roundMs = 1_000;

/** A URL with a loopback address or a local name may lead to another etcd from this machine. */
export function checkJournal(joined: JoinedMaster, found: string, dataDir: string): void {
  if (found === joined.journalId) return;
  const message = `This master joined journal ${joined.journalId}, but the etcd it connects to contains journal ${found}.`;
  throw new SkeinError("data_unusable", message, {
    hint: `Point the URL in ${journalFile(dataDir)} at the etcd that the other masters use.`,
  });
}

/** Like `catchUp`, but refuses to continue without the state or the archive. */
export async function copyFiles(options: CatchUpOptions): Promise<void> {
  const { dir, addresses } = options;
  // The snapshot of an interrupted try would make `catchUp` skip the archive.
  if (!existsSync(join(dir, "archive.db"))) {
    await rm(join(dir, "snapshots"), { recursive: true, force: true });
  }
  const lacks = (await catchUp(options)).lacks.filter((what) => what !== "the history");
  if (lacks.length === 0) return;
  const message = `This master could not copy ${lacks.join(" and ")} from ${addresses().join(", ")}.`;
  throw new SkeinError("unreachable", message, {
    hint: "Check that a master is running there and that this disk has free space. Then run `skein join`, which does not need a new invitation.",
  });
}

/** Returns the number of payloads that no master supplied. One lost payload must not keep all new masters out. */
export async function copyPayloads(
  copies: Pick<PayloadCopies, "pullNamed" | "pullBlobs" | "stop">,
  signal: AbortSignal | undefined,
): Promise<number> {
  signal?.addEventListener("abort", () => copies.stop(), { once: true });
  const pull = async () => (await copies.pullNamed()) + (await copies.pullBlobs());
  let missing = await pull();
  for (let vain = 0; missing > 0 && vain < stalledRoundsMax;) {
    await delay(roundMs, signal);
    const before = missing;
    missing = await pull();
    if (missing >= before) vain++;
  }
  signal?.throwIfAborted();
  return missing;
}
