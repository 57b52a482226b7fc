// Cancels the job of an interrupted `skein run` or `skein map`, and says so only if the cluster has confirmed it.

import type { Client, JobView } from "../../client/index.ts";
import { count, shortId } from "../../text/format.ts";
import type { Cli } from "../invocation/cli.ts";

/** How long an interrupted command waits for the cluster to confirm a cancel. */
export const cancelMs = 5_000;

/** Returns the job if it was cancelled. `signal` ends the wait for the cluster. */
export async function cancelJob(
  cli: Cli,
  client: Client,
  job: string,
  signal: AbortSignal = AbortSignal.timeout(cancelMs),
): Promise<JobView | undefined> {
  const id = shortId(job);
  let view: JobView;
  try {
    view = await client.cancelJob(job, { reason: "its client was interrupted" }, { signal });
  } catch (error) {
    const why = signal.aborted ? "The cluster does not respond." : (error as Error).message;
    const text = `${cli.err.symbols.warn} Job ${id} may still be running. ${why}`;
    return void cli.sayNext(text, ["cancel", `skein job cancel ${id}`]);
  }
  // A cancelled job has the state "failed" if one of its tasks has failed.
  if (view.ended !== null && view.counts.cancelled === 0 && !view.incomplete) {
    const text = `Job ${id} had already ended.`;
    return void cli.sayNext(text, ["output", `skein output ${id}`]);
  }
  const { succeeded, failed } = view.counts;
  const done = `${count(succeeded + failed)} of ${count(view.tasks)} done`;
  const note = view.incomplete ? " before it had all inputs" : view.tasks > 1 ? ` (${done})` : "";
  cli.say(`Job ${id} was cancelled${note}.`);
  return view;
}
