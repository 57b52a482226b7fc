// What `skein status` says about blobs.

import { jobsUsing, largestJobs } from "../../../core/data/users.ts";
import type { State } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { count, listed, plural, shortId, sizeText } from "../../../text/format.ts";
import type { Blobs, BlobSummary } from "../../data/blobs/blobs.ts";
import { anyOf } from "../../data/relay/error-text.ts";
import { raise, warn } from "./raise.ts";

type BlobStatus = Pick<Blobs, "summary" | "whereabouts" | "canImprove" | "facts">;

/** These alerts are shown, but never recorded. */
export function checkBlobs({ blobs }: { readonly blobs: BlobStatus }, state: State): Alert[] {
  const summary = blobs.summary();
  const alerts = summary.missing > 0 && summary.isCurrent ? checkLost(blobs, summary, state) : [];
  if (summary.isFull) alerts.push(fullDataAlert(blobs, state));
  if (summary.single > 0) alerts.push(singleCopyAlert(blobs, summary));
  // A closed port matters only in a cluster that has blobs.
  const closed = summary.workers.filter(({ problem, awayMs }) => problem && awayMs === 0);
  if (closed[0] && summary.blobs > 0) {
    const who = listed(closed.map(({ id }) => id));
    const why = closed[0].problem?.replace(/\.$/, "");
    const text = `Large data for ${who} is relayed through the leader: ${why}. Open the port, or use --advertise or --data-max 0.`;
    alerts.push(warn(text, null, "/data"));
  }
  return alerts;
}

function share(some: number, { blobs }: BlobSummary): string {
  return `${count(some)} of ${plural(blobs, "blob")} ${some === 1 ? "has" : "have"}`;
}

/** The monitor can call this every second, so it visits no jobs. */
export function unreadableBlobs({ blobs }: { readonly blobs: BlobStatus }): Alert[] {
  const summary = blobs.summary();
  const { missing, missingHashes } = summary;
  if (missing === 0) return [];
  const holders = missingHashes.map((hash) => blobs.whereabouts(hash).workers);
  const away = [...new Set(holders.flat())].toSorted();
  const isAnyEnough = holders.every(({ length }) => length === 0 || length === away.length);
  const what = `${share(missing, summary)} no readable copy`;
  const who = isAnyEnough ? anyOf(away) : listed(away);
  const [text, hint] =
    away.length > 0
      ? [`${what}. Restart ${who}.`, `skein worker get ${away[0]}`]
      : [`${what}, and no worker is known to have one.`, "skein data list"];
  return [raise("DataUnreadable", text, { hint, link: "/data", size: missing })];
}

/** The hint mentions `data rm` only if no known worker could bring any of the blobs back (B14). */
function checkLost(blobs: BlobStatus, { missingHashes }: BlobSummary, state: State): Alert[] {
  if (missingHashes.some((hash) => blobs.whereabouts(hash).workers.length > 0)) return [];
  const lost = new Set(missingHashes);
  const name = [...state.names.values()].find((one) =>
    one.payloads.some((hash) => lost.has(hash)),
  )?.name;
  const job = jobsUsing(state, missingHashes).find(({ endedWall }) => endedWall > 0)?.id;
  const user =
    name === undefined ? job && `job ${shortId(job)}` : `the name ${JSON.stringify(name)}`;
  if (!user) return [];
  const text = `Data for ${user} is missing. If it cannot be recovered from a machine or backup, remove it with \`skein data rm\`.`;
  return [warn(text, null, "/data")];
}

function fullDataAlert(blobs: BlobStatus, state: State): Alert {
  const jobs = largestJobs(state, blobs.facts, 3);
  const named = jobs.map(({ id, bytes }) => `${shortId(id)} (${sizeText(bytes)})`).join(", ");
  const most = named === "" ? "" : ` Jobs using the most space: ${named}.`;
  const ended = jobs.find((job) => job.ended);
  const hint = ended ? `skein data rm ${shortId(ended.id)}` : "skein data list";
  return warn(`The workers are running out of space for data.${most}`, hint, "/data");
}

function singleCopyAlert(blobs: BlobStatus, summary: BlobSummary): Alert {
  const isRepaired =
    summary.copying > 0 || summary.singleHashes.some((one) => blobs.canImprove(one));
  const lack = summary.singleHashes.some((one) => isTooLargeForTaker(blobs, summary, one))
    ? "no other machine has enough space"
    : "no other machine is accepting copies";
  const why = isRepaired ? "replication is in progress" : lack;
  const text = `${share(summary.single, summary)} only one copy: ${why}.`;
  return warn(text, null, "/data");
}

/** Whether a worker that accepts copies, and has none of this blob, lacks the space for it. */
function isTooLargeForTaker(
  { facts }: BlobStatus,
  { workers }: BlobSummary,
  hash: string,
): boolean {
  const [holders, size] = [[...facts.holders(hash)], facts.size(hash)];
  return workers.some(
    ({ number, standing, room }) =>
      standing === "active" && !holders.includes(number) && room.bytes < size,
  );
}
