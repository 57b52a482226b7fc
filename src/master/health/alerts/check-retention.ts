// Reports that the archive's size limit retains jobs for less than a day, and for less than their queues ask (A10). The
// callers' ids are pruned with the jobs, so a repeated enqueue then runs a second time. It also reports an `--archive` or
// a `--keep` for which the database or the disk has no space (A12).

import type { State } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { moreSpace } from "../../../protocol/data/archive-bounds.ts";
import { limits } from "../../../protocol/limits.ts";
import { servicesQueue } from "../../../protocol/model/services.ts";
import { age, listed, sizeText } from "../../../text/format.ts";
import type { ArchiveExtent } from "../../storage/archive/archive.ts";
import { isAtLimit, type ArchiveLimit } from "../../storage/disk/archive-limit.ts";
import { chosenKeepMs } from "../../storage/disk/value-retention.ts";
import { raise, warn } from "./raise.ts";

const dayMs = 24 * 3_600_000;
const destinationText = { database: "into the database", disk: "on the master's disk" } as const;

export interface RetentionFacts {
  readonly extent: Pick<ArchiveExtent, "bytes" | "prunedUntil">;
  readonly limit: ArchiveLimit;
  /** The size that `--archive` gives. */
  readonly bytesMax: number;
  readonly wall: number;
}

export function checkRetention(state: State, facts: RetentionFacts): Alert[] {
  // After the size limit was raised, the archive covers too short a time for a while, but the limit is no longer the
  // cause.
  if (!isAtLimit(facts.extent, facts.limit)) return [];
  return [...checkReach(state, facts), ...checkUnmetSize(facts)];
}

function checkReach({ queues }: State, { extent, limit, wall }: RetentionFacts): Alert[] {
  const reachMs = Math.max(0, wall - extent.prunedUntil);
  if (reachMs >= dayMs && limit.by === "archive") return [];
  const cut = [...queues.values()]
    .filter((queue) => {
      const hasDefault = queue.name !== servicesQueue && queue.settings.keepMs === undefined;
      return reachMs < Math.max(chosenKeepMs(queue), hasDefault ? dayMs : 0);
    })
    .map(({ name }) => name);
  if (cut.length === 0) return [];
  const which = `${cut.length === 1 ? "queue" : "queues"} ${listed(cut)}`;
  const size = sizeText(limit.bytes);
  const reached =
    limit.by === "archive"
      ? `its ${size} limit`
      : `the ${size} that fit ${destinationText[limit.by]}`;
  const text =
    `The archive has reached ${reached}, so jobs in ${which} are retained for only ${age(reachMs)}. ` +
    "After that, their ids no longer prevent duplicates.";
  return [
    raise("RetentionCut", text, { hint: "skein queue set QUEUE --keep 1h", link: "/queues" }),
  ];
}

/** The default size adapts to the space. A size that the operator has chosen must not shrink unnoticed. */
function checkUnmetSize({ limit, bytesMax }: RetentionFacts): Alert[] {
  if (bytesMax === limits.archiveBytesMax) return [];
  if (limit.by === "archive" || limit.bytes >= bytesMax) return [];
  const text =
    `\`--archive\` is ${sizeText(bytesMax)}, but only ${sizeText(limit.bytes)} fit ${destinationText[limit.by]}, ` +
    `so the oldest finished jobs will be removed early. ${moreSpace[limit.by]}, or lower \`--archive\`.`;
  return [warn(text, null, "/masters")];
}
