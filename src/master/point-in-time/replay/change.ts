// Turns what a user asks for into the workers and the queue settings of a replay (X25).

import type { State } from "../../../core/state.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { QueueSettings } from "../../../protocol/model/cluster.ts";
import type { WorkerInfo } from "../../../protocol/model/workers.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { listed, plural } from "../../../text/format.ts";
import type { WhatIfQuestion } from "../../../protocol/point-in-time/what-if-routes.ts";
import type { Measured } from "./meter.ts";
import type { Recorder, WorkerPresence } from "./recorder.ts";

export interface Change {
  /** Such as "with 4 more workers like w1". It is empty if nothing changes. */
  readonly text: string;
  /** A sentence about the chosen workers, or "". */
  readonly note: string;
  readonly added: readonly WorkerInfo[];
  readonly removed: ReadonlySet<string>;
  readonly queues: ReadonlyMap<string, Partial<QueueSettings>>;
}

export const noChange: Change = {
  text: "",
  note: "",
  added: [],
  removed: new Set(),
  queues: new Map(),
};

interface Baseline {
  readonly recorder: Recorder;
  readonly actual: Measured;
}

/** `state` is the one at the end of the span, which has all queues. */
export function changeOf(wish: WhatIfQuestion, seen: Baseline, state: State): Change {
  const { text, ...workers } = workerChange(wish.workers ?? 0, seen);
  const queues = new Map<string, Partial<QueueSettings>>();
  const texts = text === "" ? [] : [text];
  for (const [name, { weight, runningMax }] of Object.entries(wish.queues ?? {})) {
    checkQueue(state, name);
    const said = [
      weight === undefined ? [] : `weight ${weight / 1_000}`,
      runningMax === undefined ? [] : `at most ${runningMax || "any number"} running`,
    ].flat();
    if (said.length === 0) continue;
    texts.push(`${said.join(" and ")} in queue ${name}`);
    queues.set(name, {
      ...(weight !== undefined && { weight }),
      ...(runningMax !== undefined && { runningMax }),
    });
  }
  return { ...workers, queues, text: texts.length === 0 ? "" : `with ${texts.join(", and ")}` };
}

function workerChange(count: number, { recorder, actual }: Baseline): Omit<Change, "queues"> {
  const workOf = ({ id }: WorkerInfo) => recorder.runTimes.work.get(id) ?? 0;
  const workers = [...recorder.workers.values()].filter((one) => presentMs(one, actual) > 0);
  const busiestFirst = workers.map(({ info }) => info).toSorted((a, b) => workOf(b) - workOf(a));
  const [model] = busiestFirst;
  if (count === 0 || !model) return noChange;
  if (count > 0) {
    // No real worker has an id with a space.
    const added = Array.from({ length: count }, (_, i) => ({ ...model, id: `copy ${i + 1}` }));
    return { ...noChange, added, text: `${plural(count, "more worker")} like ${model.id}` };
  }
  if (-count >= workers.length) {
    const message = `The time range had ${plural(workers.length, "worker")}, so none would be left with ${-count} fewer.`;
    const hint =
      workers.length > 1 ? `Remove at most ${workers.length - 1}.` : "Add workers instead.";
    throw new SkeinError("invalid", message, { hint });
  }
  const ids = busiestFirst.slice(count).map(({ id }) => id);
  const text = `${ids.length} fewer ${ids.length === 1 ? "worker" : "workers"} (${listed(ids.toSorted())})`;
  const wholeMs = (1 - pastLimits.replayErrorShare) * (actual.endedTime - actual.beganTime);
  const visitors = workers.filter(
    (one) => ids.includes(one.info.id) && presentMs(one, actual) < wholeMs,
  );
  const names = listed(visitors.map(({ info }) => info.id).toSorted());
  const note =
    names &&
    `The effect is smaller than for permanent workers, because these were present for only part of the work: ${names}.`;
  return { ...noChange, removed: new Set(ids), text, note };
}

/** How long the worker was present during the measured work. */
function presentMs({ stays }: WorkerPresence, { beganTime, endedTime }: Measured): number {
  const parts = stays.map(({ from, to }) => Math.min(to, endedTime) - Math.max(from, beganTime));
  return parts.reduce((sum, ms) => sum + Math.max(0, ms), 0);
}

function checkQueue({ queues }: State, name: string): void {
  if (queues.has(name)) return;
  const known = [...queues.keys()].filter((one) => !one.startsWith(":"));
  throw new SkeinError("unknown_queue", `There was no queue "${name}" in that time range.`, {
    hint: `Use one of these queues: ${listed(known.toSorted())}.`,
  });
}
