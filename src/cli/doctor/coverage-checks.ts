// Warns when a master's archive or history covers less time than it should, because it has reached its size limit. The
// master reports this condition. It is only a warning, because the cluster works as before.

import type { StatusView } from "../../client/index.ts";
import { moreSpace } from "../../protocol/data/archive-bounds.ts";
import { limits } from "../../protocol/limits.ts";
import { duration, plural, sizeText } from "../../text/format.ts";
import { warn, type CheckResult } from "./check-result.ts";

const dayMs = 86_400_000;
const gib = 2 ** 30;

const stores = {
  archive: {
    wantedMs: limits.archiveMs,
    loss: "Older jobs cannot be found, and their results are gone.",
  },
  history: {
    wantedMs: limits.historyMs,
    loss: "Earlier times cannot be shown with `--at`, and older incidents have no counts.",
  },
} as const;

export function checkCoverage(
  status: Pick<StatusView, "archive" | "history" | "master">,
  now: number,
): CheckResult[] {
  return (["archive", "history"] as const).flatMap((name) => {
    const { cutBySize, since, bytes = 0, bytesMax = 0 } = status[name] ?? {};
    if (!cutBySize || since === undefined) return [];
    const { wantedMs, loss } = stores[name];
    // This machine's clock may be behind the master's.
    const coveredMs = Math.max(60_000, now - Date.parse(since));
    const days = plural(wantedMs / dayMs, "day");
    const neededGiB = Math.ceil(Math.max((bytes * wantedMs) / coveredMs, 1.1 * bytesMax) / gib);
    const fits = name === "archive" ? status.archive.fits : undefined;
    const filled = fits ? `the space in its ${fits.in}` : `its ${sizeText(bytesMax)}`;
    const space = fits ? `${moreSpace[fits.in]} too.` : "Its disk needs that much space.";
    return warn(
      `${name}'s reach`,
      `${duration(coveredMs)} instead of ${days}`,
      `The ${name} of ${status.master.id} has filled ${filled}, so its oldest entries are deleted early. ${loss}`,
      `If you need ${days} at this load, start each master with about \`--${name} ${neededGiB}GiB\`. ${space}`,
    );
  });
}
