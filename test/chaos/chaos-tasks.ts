/** The tasks of a round. They log each start and end, and derive their result from job, task number and input. */
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask, type TaskContext } from "skein";
import { filler, sumOf } from "./payloads.ts";

// Not imported from history.ts, which would end up in the bundle with its file access.
export interface Work {
  readonly n: number;
  readonly ms: number;
  readonly failing: number;
  /** The file that starts and ends are written to. */
  readonly log: string;
}

export interface PayloadWork extends Work {
  readonly body: string;
  /** The length of the result's body. */
  readonly gives: number;
}

export interface Given {
  readonly value: string;
  readonly body: string;
}

/**
 * The worker's pid, which identifies its incarnation. It is read early because the worker may die before the
 * slot.
 */
const parent = process.ppid;

async function runWork(work: Work, ctx: TaskContext): Promise<string> {
  note(work.log, "start", ctx);
  await busy(work, ctx);
  note(work.log, "end", ctx);
  const value = valueFor(work, ctx);
  if (ctx.attempt <= work.failing) throw new Error(value);
  return value;
}

export const chaosWork = defineTask({ name: "chaos-work", run: runWork });

export const chaosNamed = defineTask({ name: "chaos-named", run: runWork });
/** The app of the workers, in a round with a producer. */
export const tasks = [chaosNamed];

/** Takes and returns stored payloads, and logs the checksums of both. */
export const chaosPayload = defineTask({
  name: "chaos-payload",
  run: async (work: PayloadWork, ctx): Promise<Given> => {
    note(work.log, "start", ctx, work.body === "" ? undefined : sumOf(work.body));
    await busy(work, ctx);
    const value = valueFor(work, ctx);
    const given = { value, body: filler(value, work.gives) };
    note(work.log, "end", ctx, sumOf(JSON.stringify(given)));
    if (ctx.attempt <= work.failing) throw new Error(value);
    return given;
  },
});

/** Half of the tasks honor cancellation. The rest must be killed or run to the end. */
async function busy({ n, ms }: Work, { signal }: TaskContext): Promise<void> {
  if (ms > 0) await sleep(ms, undefined, n % 2 === 0 ? { signal } : {});
}

function valueFor({ n, ms }: Work, { job, task }: TaskContext): string {
  return `${job}/${task}:${n}:${(Math.imul(n ^ task, 0x9e3779b1) ^ ms) >>> 0}`;
}

/** Appends with one small write (far below PIPE_BUF), so that lines from different processes do not mix. */
function note(log: string, what: "start" | "end", ctx: TaskContext, sum = "-"): void {
  const at = Number(process.hrtime.bigint() / 1_000n) / 1_000;
  const { job, task, attempt, fence, worker } = ctx;
  const who = `${worker} ${parent}`;
  appendFileSync(log, `${what} ${job} ${task} ${attempt} ${fence} ${who} ${at} ${sum}\n`);
}
