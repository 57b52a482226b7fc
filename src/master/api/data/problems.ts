// What `skein status` says about blobs.

import { jobsUsing, largestJobs } from "../../../core/data/users.ts";
import { listed } from "../../../core/explain/explain.ts";
import type { State } from "../../../core/state.ts";
import { pastLimits } from "../../../protocol/past/past-limits.ts";
import type { Blobs, BlobSummary } from "../../blobs/blobs.ts";
import { anyOf, numberText, sizeText } from "../../relay/words.ts";
import { asTrouble, bad, shortId, warn, type Problem } from "../../troubles/problem.ts";

type Known = Pick<Blobs, "summary" | "whereabouts" | "canImprove" | "facts">;

/** The problems that are no troubles. */
export function blobProblems({ blobs }: { readonly blobs: Known }, state: State): Problem[] {
  const summary = blobs.summary();
  const problems: Problem[] = [];
  if (summary.isFull) problems.push(ofFull(blobs, state));
  if (summary.single > 0) problems.push(ofSingle(blobs, summary));
  // A closed port matters only in a cluster that has blobs.
  const closed = summary.workers.filter(({ problem, awayMs }) => problem && awayMs === 0);
  if (closed[0] && summary.blobs > 0) {
    const who = listed(closed.map(({ id }) => id));
    const why = closed[0].problem?.replace(/\.$/, "");
    const text = `The large data of ${who} passes through the leader: ${why}. Open the port, or use --advertise or --data-max 0.`;
    problems.push(warn(text, null, "/data"));
  }
  return problems;
}

function share(count: number, { blobs }: BlobSummary): string {
  const all = `${numberText(blobs)} ${blobs === 1 ? "blob" : "blobs"}`;
  return `${numberText(count)} of ${all} ${count === 1 ? "has" : "have"}`;
}

/** Skein advises `data rm` only when it knows of no worker that could bring a copy back (B14). */
export function unreadableBlobs({ blobs }: { readonly blobs: Known }, state: State): Problem[] {
  const summary = blobs.summary();
  const { missing, missingHashes } = summary;
  if (missing === 0) return [];
  const holders = missingHashes.map((hash) => blobs.whereabouts(hash).workers);
  const away = [...new Set(holders.flat())].toSorted();
  const isAnyEnough = holders.every(({ length }) => length === 0 || length === away.length);
  const what = `${share(missing, summary)} no copy that can be read`;
  const ofJob = (): string => {
    const job = jobsUsing(state, missingHashes).find(({ endedWall }) => endedWall > 0)?.id;
    return job ? `skein data rm ${shortId(job)}` : "skein data rm NAME";
  };
  const problem =
    away.length > 0
      ? bad(
          `${what}. Start ${isAnyEnough ? anyOf(away) : listed(away)} again.`,
          "skein worker list",
          "/data",
        )
      : bad(
          `${what}, and no worker is known to have one. If no machine or backup brings one back: ${ofJob()}.`,
          "skein data list",
          "/data",
        );
  const patienceMs = pastLimits.troubleReturnMs;
  return [asTrouble(problem, { name: "DataUnreadable", about: "", patienceMs, size: missing })];
}

function ofFull(blobs: Known, state: State): Problem {
  const jobs = largestJobs(state, blobs.facts, 3);
  const named = jobs.map(({ id, bytes }) => `${id.slice(0, 8)} (${sizeText(bytes)})`).join(", ");
  const most = named === "" ? "" : ` The jobs that take the most room: ${named}.`;
  const ended = jobs.find((job) => job.ended);
  const hint = ended ? `skein data rm ${ended.id.slice(0, 8)}` : "skein data list";
  return warn(`The workers have little room left for data.${most}`, hint, "/data");
}

function ofSingle(blobs: Known, summary: BlobSummary): Problem {
  const isRepaired =
    summary.copying > 0 || summary.singleHashes.some((one) => blobs.canImprove(one));
  const why = isRepaired ? "second copies are being made" : "no second machine has room";
  const text = `${share(summary.single, summary)} only one copy: ${why}.`;
  return warn(text, null, "/data");
}
