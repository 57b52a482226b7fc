// Each sleeping task keeps a process, so a worker accepts only a limited number of similar parents (F8). Tasks are
// similar if they have the same class and run the same task. The limit does not affect any other task.

import { asleepSlotsMax } from "../../protocol/compute/process-limit.ts";
import type { WorkerNumber } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { permitsOf } from "../hosted/permits.ts";
import { perSlotOf } from "../sharing.ts";
import type { Job, State, Worker } from "../state.ts";
import { memoryOf } from "../memory/outgrown.ts";

/** Equal for jobs that are alike. It begins with the class key and a line break, which no class key has. */
export function parentKeyOf({ classKey, spec }: Pick<Job, "classKey" | "spec">): string {
  const { task, code } = spec;
  return `${classKey}\n${task}${code.kind === "command" ? ` ${programOf(code.argv)}` : ""}`;
}

const launcher =
  /^(.*\/)?((ba|da|z)?sh|env|node|npx|npm|pnpm|run|exec|tsx|bun|deno|uv|python[\d.]*|ruby|perl|php)$/;

/** A command's task is named after its first word. In `bash -e flow.sh 7`, only the script says what it does. */
function programOf(argv: readonly string[]): string {
  for (const argument of argv) {
    for (const [word] of argument.matchAll(/[^\s;]+/g)) {
      if (!word.startsWith("-") && !word.includes("=") && !launcher.test(word)) return word;
    }
  }
  return "";
}

/** The number of attempts like the job's that sleep on a worker. */
export function asleepOn(state: State, job: Job, worker: WorkerNumber): number {
  return state.asleep.get(job.parentKey)?.get(worker) ?? 0;
}

/** Whether the worker has reached its limit of sleeping tasks that are similar to the job's. */
export function hasEnoughAsleep(state: State, job: Job, worker: Worker): boolean {
  if (state.asleep.size === 0) return false;
  const count = asleepOn(state, job, worker.number);
  return count > 0 && count >= asleepMaxOn(job, worker);
}

/** The limit of similar sleeping tasks: enough to fill `asleepMax` slots, but at most a quarter of the worker's memory. */
export function asleepMaxOn(job: Job, worker: Worker): number {
  if (worker.hosted) return limits.asleepMax * Math.max(1, permitsOf(worker.hosted, job).limit);
  const memory = memoryOf(job);
  const byMemory = memory === 0 ? Infinity : (worker.total.get("memory") ?? 0) / (4 * memory);
  return Math.min(asleepSlotsMax(worker.info.processesMax), Math.ceil(byMemory)) * perSlotOf(job);
}

/** Whether any worker has reached its limit of sleeping tasks that are similar to the job's. */
export function isCrowded(state: State, job: Job): boolean {
  for (const [number, count] of state.asleep.get(job.parentKey) ?? []) {
    const worker = state.workers.get(number);
    if (worker && count >= asleepMaxOn(job, worker)) return true;
  }
  return false;
}
