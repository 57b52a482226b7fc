// The sentences about tasks that sleep or are held.

import { endReason } from "../../protocol/model.ts";
import { isLendable } from "../accounting.ts";
import { workerOf } from "../columns.ts";
import { awaitsRoom } from "../flows/families.ts";
import { words } from "../placement/filters.ts";
import type { Job, State } from "../state.ts";
import { childText } from "./apps.ts";

/** Says what a sleeping task waits for. Returns undefined if it is awake. */
export function sleepText(state: State, job: Job, task: number): string | undefined {
  if (awaitsRoom(job, task)) return "It is waiting for room to add jobs";
  const waits = job.flow?.families.get(task)?.waits;
  const [first = 0] = waits ?? [];
  const child = state.jobs.get(first);
  if (!waits || !child) return undefined;
  const lent = state.workers.get(workerOf(job.tasks, task))?.hosted
    ? ["its capacity"]
    : job.amounts.filter(([name]) => isLendable(name)).map((one) => words(...one));
  const lends = lent.length > 0 ? ` and has released ${lent.join(" and ")} in the meantime` : "";
  const [whom, which] =
    waits.size === 1 ? ["a child", "The child"] : [`${waits.size} children`, "The first"];
  return `It is waiting for ${whom}${lends}. ${which} runs ${childText(state, child)}`;
}

export function heldText({ id, tasks, flow }: Job, task: number, time: number): string {
  const failures = tasks.run?.failures[task] ?? 0;
  const how = endReason(tasks.run?.reason[task] ?? 0).text;
  const failed =
    failures > 1 ? `It failed ${failures} times, most recently because` : "It failed because";
  const left = timeText((flow?.heldUntil ?? 0) - time);
  return `${failed} ${how}, and is held for a manual retry: skein task retry ${id}/${task}. Otherwise it fails permanently in ${left}.`;
}

function timeText(ms: number): string {
  const hours = Math.max(1, Math.ceil(ms / 3_600_000));
  return hours > 48 ? `${Math.ceil(hours / 24)} days` : `${hours} h`;
}
