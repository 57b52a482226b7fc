// Runs a batch task in `runTask`. Each input has a run of its own, with its own retries, and the runs that call the
// function at the same time share a batch.

import { setImmediate } from "node:timers";
import { stepKey } from "../hashes/step-key.ts";
import { fieldsIn } from "../protocol/apps/input-fields.ts";
import { encodeValue } from "../values/encode.ts";
import type { BatchSettings } from "../protocol/model.ts";
import { batchSettingsOf } from "../options/batch-settings.ts";
import type { Task, TaskContext } from "../sdk/index.ts";
import { outcomesOf, refusedInBatch } from "../worker/slots/common/batch-outcomes.ts";

type AnyTask = Task<never, unknown>;

interface Call extends PromiseWithResolvers<unknown> {
  readonly input: unknown;
  readonly context: TaskContext<unknown>;
  readonly run: InputRun;
}

interface InputRun {
  /**
   * The number of calls of the function that have returned an outcome for this input. Only those calls change the batch's
   * key.
   */
  answers: number;
  readonly group: string;
}

export class MemoryBatches {
  readonly #waiting = new Map<AnyTask, Map<string, Call[]>>();

  /** Returns a task whose function takes this one input. Any other task is returned as it is. */
  forInput(task: AnyTask, input: unknown): AnyTask {
    const settings = batchSettingsOf(task.policy);
    if (!settings) return task;
    const { keyFrom } = settings;
    const key = keyFrom && fieldsIn(encodeValue(input ?? null), [keyFrom]).get(keyFrom);
    const own: InputRun = { answers: 0, group: key ?? "" };
    const run = (value: unknown, context: TaskContext<unknown>) => {
      const call = { ...Promise.withResolvers(), input: value, context, run: own };
      this.#add(task, settings, call);
      return call.promise;
    };
    return { ...task, run };
  }

  #add(task: AnyTask, { size, mixTenants }: BatchSettings, call: Call): void {
    const groups = this.#waiting.getOrInsertComputed(task, () => new Map());
    const group = JSON.stringify([call.run.group, mixTenants ?? call.context.tenant]);
    const calls = groups.getOrInsert(group, []);
    if (calls.push(call) > 1) return;
    setImmediate(() => {
      groups.delete(group);
      for (let at = 0; at < calls.length; at += size)
        void runBatch(task, calls.slice(at, at + size), mixTenants === true);
    });
  }
}

/** Never rejects. */
async function runBatch(task: AnyTask, calls: readonly Call[], mixesTenants: boolean) {
  const names = calls.map(({ context, run }) => `${context.stepKey("batch")}/${run.answers}`);
  const members = calls.map(({ context }) => {
    const { id, job, tenant, isLastAttempt } = context;
    const idempotencyKey = context.stepKey("batch");
    return { id, jobId: job, tenant, idempotencyKey, isLastAttempt, isDiscarded: false };
  });
  const own = {
    ...refusedInBatch(task.name),
    ...(mixesTenants && { tenant: undefined }),
    idempotencyKey: stepKey({ seed: task.name, task: 0 }, names.join()),
    members,
  };
  const context: unknown = Object.create(
    calls[0]?.context ?? null,
    Object.getOwnPropertyDescriptors(own),
  );
  try {
    // The casts are safe, because `defineTask` has checked these types.
    const returned = await task.run?.(calls.map(({ input }) => input) as never, context as never);
    const outcomes = await outcomesOf(task.name, returned, calls.length);
    for (const [at, { run, resolve, reject }] of calls.entries()) {
      const outcome = outcomes[at];
      run.answers++;
      if (outcome?.status === "rejected") reject(outcome.reason);
      else resolve(outcome?.value);
    }
  } catch (error) {
    for (const { reject } of calls) reject(error);
  }
}
