// What `skein status` says about blobs.

import { jobsUsing, largestJobs } from "../../../core/data/users.ts";
import { listed } from "../../../core/explain/explain.ts";
import type { State } from "../../../core/state.ts";
import type { Blobs, BlobSummary } from "../../blobs/blobs.ts";
import { numberText, sizeText } from "../../relay/words.ts";

export interface BlobProblem {
  readonly level: "warn" | "bad";
  readonly text: string;
  readonly hint: string | null;
}

type Known = Pick<Blobs, "summary" | "copiesOf" | "canImprove" | "facts">;

export function blobProblems({ blobs }: { readonly blobs: Known }, state: State): BlobProblem[] {
  const summary = blobs.summary();
  const problems: BlobProblem[] = [];
  if (summary.missing > 0) problems.push(ofMissing(blobs, summary, state));
  if (summary.isFull) problems.push(ofFull(blobs, state));
  if (summary.single > 0) problems.push(ofSingle(blobs, summary));
  // A closed port matters only in a cluster that has blobs.
  const closed = summary.workers.filter(({ problem, awayMs }) => problem && awayMs === 0);
  if (closed[0] && summary.blobs > 0) {
    const who = listed(closed.map(({ id }) => id));
    const why = closed[0].problem?.replace(/\.$/, "");
    const text = `The large data of ${who} passes through the leader: ${why}. Open the port, or use --advertise or --data-max 0.`;
    problems.push({ level: "warn", text, hint: null });
  }
  return problems;
}

function share(count: number, { blobs }: BlobSummary): string {
  const all = `${numberText(blobs)} ${blobs === 1 ? "blob" : "blobs"}`;
  return `${numberText(count)} of ${all} ${count === 1 ? "has" : "have"}`;
}

function ofMissing(blobs: Known, summary: BlobSummary, state: State): BlobProblem {
  const { missing, missingHashes } = summary;
  const away = new Set(missingHashes.flatMap((hash) => blobs.copiesOf(hash).map(({ id }) => id)));
  const what = `${share(missing, summary)} no copy that can be read`;
  if (away.size > 0) {
    const text = `${what}. Start ${listed([...away].toSorted())} again.`;
    return { level: "bad", text, hint: "skein worker list" };
  }
  const ended = jobsUsing(state, missingHashes).find(({ endedWall }) => endedWall > 0)?.id;
  const hint = ended === undefined ? "skein data list" : `skein data rm ${ended.slice(0, 8)}`;
  return { level: "bad", text: `${what}. If no worker comes back with one: ${hint}.`, hint };
}

function ofFull(blobs: Known, state: State): BlobProblem {
  const jobs = largestJobs(state, blobs.facts, 3);
  const named = jobs.map(({ id, bytes }) => `${id.slice(0, 8)} (${sizeText(bytes)})`).join(", ");
  const most = named === "" ? "" : ` The jobs that take the most room: ${named}.`;
  const ended = jobs.find((job) => job.ended);
  const hint = ended ? `skein data rm ${ended.id.slice(0, 8)}` : "skein data list";
  return { level: "warn", text: `The workers have little room left for data.${most}`, hint };
}

function ofSingle(blobs: Known, summary: BlobSummary): BlobProblem {
  const isRepaired =
    summary.copying > 0 || summary.singleHashes.some((one) => blobs.canImprove(one));
  const why = isRepaired ? "second copies are being made" : "no second machine has room";
  const text = `${share(summary.single, summary)} only one copy: ${why}.`;
  return { level: "warn", text, hint: null };
}
