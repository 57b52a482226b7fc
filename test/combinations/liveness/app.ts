// An application whose jobs follow the script in their input.

import type { NamedJobOptions } from "../../../src/client/named/types.ts";
import type { Producer } from "../../../src/producer/producer.ts";
import { defineTask } from "../../../src/sdk/define-task.ts";
import type { TaskContext } from "../../../src/sdk/task-context.ts";
import type { Report } from "../report.ts";
import { pause } from "../virtual-time.ts";
import type { Outside } from "./outside.ts";

/** Only an order has an undo. */
export const taskNames = ["order", "invoice", "mail"] as const;
export type TaskName = (typeof taskNames)[number];

export interface Job {
  readonly id: string;
  readonly task: TaskName;
  readonly options?: Pick<
    NamedJobOptions,
    "queue" | "concurrency" | "timeouts" | "retry" | "delay" | "priority"
  >;
  readonly act: Act;
  /** It is not in the line under test. */
  readonly isUnrelated?: boolean;
}

export const signs = ["progress", "step", "checkpoint", "output"] as const;

export type Act =
  /** Works for this long, and gives a sign after each part. All but output are advances. */
  | { readonly kind: "work"; readonly partsMs: readonly number[]; readonly sign?: Sign }
  /** Calls the provider, which does not respond until it is repaired. */
  | { readonly kind: "call"; readonly isAbortable: boolean }
  /** Polls the provider until it is repaired, and gives a sign of life each time. */
  | { readonly kind: "poll"; readonly everyMs: number; readonly sign: "output" | "progress" }
  /** The provider rejects every call until it is repaired, and may ask for a pause. */
  | { readonly kind: "be rejected"; readonly pauseMs?: number }
  | { readonly kind: "sleep" | "wait for an event"; readonly ms: number }
  | { readonly kind: "fail once" }
  | { readonly kind: "step"; readonly act: Act; readonly timeoutMs?: number | undefined }
  /** An order fails, and its undo does the rest. */
  | { readonly kind: "undo"; readonly act: Act }
  | { readonly kind: "invoke" | "enqueue and await"; readonly job: Job }
  | { readonly kind: "await"; readonly task: TaskName; readonly id: string };

type Sign = (typeof signs)[number];
type Context = TaskContext<undefined>;

export function appTasks(outside: Outside, jobs: () => Producer, report: Report): object[] {
  const end = ({ id }: Job, how: string) => {
    if (outside.unfinished.delete(id)) report.say(`    ${id} ${how}`);
  };

  async function run(job: Job, ctx: Context, act = job.act): Promise<void> {
    outside.started.add(job.id);
    report.say(`    ${job.id} runs as ${ctx.job.slice(0, 6)} on ${ctx.worker}`);
    try {
      await perform(job, act, ctx);
    } finally {
      // An attempt ends with its function, not with its abort (H8). One that ignores its timeout is still a stall.
      if (ctx.signal.aborted && job.options?.timeouts && !job.options.retry)
        end(job, "has timed out");
    }
    outside.advanced(job);
    end(job, "has finished");
  }

  async function perform(job: Job, act: Act, ctx: Context): Promise<unknown> {
    switch (act.kind) {
      case "work":
        return outside.whileBusy(job.id, () => work(act, ctx, () => outside.advanced(job)));
      case "call":
        return outside.whileBusy(job.id, () => call(job, act, ctx, outside));
      case "poll":
        return outside.whileBusy(job.id, () => poll(act, ctx, outside));
      case "be rejected":
        return beRejected(act, ctx, outside);
      case "sleep":
        return ctx.sleep("sleep", `${act.ms}ms`);
      case "wait for an event":
        return ctx.waitFor("approval", { timeout: `${act.ms}ms` });
      case "fail once":
        if (ctx.failures === 0) throw new Error("the first attempt fails");
        return undefined;
      case "step":
        return ctx.step("step", async () => void (await perform(job, act.act, ctx)), {
          timeout: act.timeoutMs,
        });
      case "undo":
        // The undo is a job of its own, and waits for a place again.
        outside.started.delete(job.id);
        throw Object.assign(new Error("the order is rejected"), { final: true });
      case "invoke":
        ctx.signal.addEventListener("abort", () => outside.withSuspendedParent.add(act.job.id));
        return ctx.invoke("child", tasks[act.job.task], act.job, act.job.options).catch(tolerate);
      case "enqueue and await": {
        const { id, task, options } = act.job;
        await jobs().enqueue(task, act.job, { ...options, id });
        return perform(job, { kind: "await", task, id }, ctx);
      }
      case "await":
        return jobs().job(act.task, act.id).result({ signal: ctx.signal }).catch(tolerate);
    }
  }

  /** A job outlives the failure of one that it waits for. */
  const tolerate = (error: Error) => report.say(`    a wait has failed: ${error.message}`);
  const undo = (job: Job, ctx: Context) =>
    job.act.kind === "undo" ? run(job, ctx, job.act.act) : undefined;
  const main = (job: Job, ctx: Context): Promise<void> => run(job, ctx);
  const tasks = {
    order: defineTask({ name: "order", run: main, undo }),
    invoice: defineTask({ name: "invoice", run: main }),
    mail: defineTask({ name: "mail", run: main }),
  };
  return Object.values(tasks);
}

async function work(
  { partsMs, sign }: Act & { kind: "work" },
  ctx: Context,
  onAdvance: () => void,
): Promise<void> {
  for (const [i, ms] of partsMs.entries()) {
    await (sign === "step" ? ctx.step(`part ${i}`, () => pause(ms)) : pause(ms));
    if (sign === "progress") ctx.progress((100 * (i + 1)) / partsMs.length);
    if (sign === "checkpoint") await ctx.checkpoint(i + 1, i);
    if (sign === "output") ctx.log.info(`part ${i} is done`);
    else if (sign) onAdvance();
  }
}

function call(
  { id }: Job,
  act: Act & { kind: "call" },
  { signal }: Context,
  outside: Outside,
): Promise<void> {
  return new Promise((resolve, reject) => {
    void outside.providerRepaired.then(resolve);
    signal.addEventListener("abort", () => {
      if (act.isAbortable) reject(signal.reason);
      else outside.abortedAt.set(id, Date.now());
    });
  });
}

async function poll(act: Act & { kind: "poll" }, ctx: Context, outside: Outside): Promise<void> {
  for (let i = 1; !outside.isProviderRepaired; i++) {
    if (act.sign === "output") ctx.log.info(`poll ${i}: the lock is taken`);
    else ctx.progress(40);
    await Promise.race([pause(act.everyMs), outside.providerRepaired]);
  }
}

function beRejected(
  { pauseMs }: Act & { kind: "be rejected" },
  ctx: Context,
  outside: Outside,
): void {
  if (outside.isProviderRepaired) return;
  if (pauseMs === undefined) throw new Error("the provider rejects the call");
  throw ctx.retryAfter(`${pauseMs}ms`, { pauseKey: true });
}
