// Reports the events that a task accepted and never asked for, which usually means a misspelled name.
//
// The leader does this, because a worker does not hear of an event that arrives during the last attempt.

import type { Effect } from "../../core/effect.ts";
import type { StepRecord } from "../../protocol/model/steps.ts";
import { listed } from "../../text/format.ts";
import type { Master } from "../wiring/parts.ts";

const namesMax = 5;

/** Describes the unread events among the records of a task that has ended. */
export function unreadEventsText(records: readonly StepRecord[]): string | undefined {
  const namesOf = (...types: StepRecord["type"][]) =>
    new Set(records.filter(({ type }) => types.includes(type)).map(({ name }) => name));
  // An undo gets every event.
  if (namesOf("undo").size > 0) return undefined;
  const [received, asked] = [namesOf("event"), namesOf("wait", "received", "stopped")];
  const unread = [...received].filter((name) => !asked.has(name));
  if (unread.length === 0) return undefined;
  const missing = [...namesOf("wait")].filter((name) => !received.has(name));
  const ended = `It ended without reading the ${unread.length > 1 ? "events" : "event"} ${quoted(unread)}`;
  return missing.length > 0
    ? `${ended}, and never received ${quoted(missing)}. Check the name that the sender uses.`
    : `${ended}. Check the sender, or read such events with ctx.waitFor or ctx.stopWaiting.`;
}

function quoted(names: readonly string[]): string {
  const shown = names.slice(0, namesMax).map((name) => JSON.stringify(name));
  return listed(names.length > namesMax ? [...shown, `${names.length - namesMax} more`] : shown);
}

/** Logs the unread events, and notifies the hosted worker that ran the task. Call this after the archive has the batch. */
export async function reportUnreadEvents(
  master: Pick<Master, "loop" | "sessions" | "log"> & {
    readonly archive: Pick<Master["archive"], "steps">;
  },
  { job, jobId, name, task, worker }: Extract<Effect, { kind: "endedWithEvents" }>,
): Promise<void> {
  const { loop, archive, sessions, log } = master;
  try {
    const text = unreadEventsText(await archive.steps(job, task, 0));
    if (text === undefined) return;
    log.warn("a task ended with unread events", { job: jobId, task, why: text });
    if (!loop.peek((state) => state.workers.get(worker)?.hosted)) return;
    // The worker appends the final period.
    const message = `Job ${jobId} of the task ${name}: ${text.slice(0, -1)}`;
    sessions.sendTo(worker, { kind: "warning", message });
  } catch (error) {
    log.warn("failed to check a task for unread events", { job: jobId, task, error });
  }
}
