// What a seed with undos adds: an operator who cancels jobs and retries undos, and the function of an undo.

import type { ApiContext } from "../../../src/master/api/http/handler.ts";
import { handleCancelJob } from "../../../src/master/api/jobs/cancel.ts";
import { handleRetryJob } from "../../../src/master/api/jobs/retry.ts";
import { undoneName } from "../../../src/protocol/apps/undos.ts";
import { SkeinError } from "../../../src/protocol/errors.ts";
import type { SimInput } from "../executor.ts";
import type { SimApps } from "../world.ts";
import { SimCaller, type Route } from "./caller.ts";
import { callOf } from "./context.ts";
import type { FlowOptions } from "./flow.ts";
import { UndoChecker } from "./undo-checker.ts";

/** The refusals that a correct cluster has for the operator. */
const expected = new Set(["not_found", "conflict", "archive_gone", "not_yet"]);

export class SimUndos {
  readonly checker: UndoChecker;
  readonly #apps: SimApps;
  readonly #caller: SimCaller;
  #busy = 0;

  constructor(apps: SimApps) {
    const { timeline } = apps.world;
    this.#apps = apps;
    this.checker = new UndoChecker(apps);
    const pause = (ms: number) =>
      new Promise<void>((resolve) => void timeline.after(ms, "the operator continues", resolve));
    this.#caller = new SimCaller(apps, "operator", pause);
  }

  /** Cancels any unfinished named job, or retries any undo, even one that has succeeded or was retried. */
  act(): void {
    const { world, random } = this.#apps;
    if (world.calm) return;
    const cancels = random.chance(0.7);
    const ids = cancels
      ? [...world.checker.shadow.jobs.values()]
          .filter(({ ended, spec }) => ended === "" && spec.code.kind === "app")
          .map(({ id }) => id)
      : this.checker.undoIds;
    if (ids.length === 0) return;
    const call = { ...callOf("POST"), params: { job: random.pick(ids) } };
    this.#send(({ context }) =>
      cancels
        ? handleCancelJob(context, { ...call, body: {} })
        : this.#retry(context, call.params.job),
    );
  }

  /** A request for an undo that has a retry is not refused, and gets that retry (I3). */
  async #retry(context: ApiContext, job: string): Promise<void> {
    const retryNow = () =>
      context.master.loop.peek(({ jobs, jobNumbers }) => {
        const retry = jobs.get(jobNumbers.get(job) ?? 0)?.retriedBy;
        return jobNumbers.has(retry ?? "") ? retry : undefined;
      });
    const first = retryNow();
    // The retry may be deleted meanwhile, or be lost with its batch.
    const expect = (answer: string) =>
      this.#apps.world.check(
        !first || answer === first || retryNow() !== first,
        `I3: a request to retry job ${job} gets ${answer} instead of its retry ${first}`,
      );
    const call = { ...callOf("POST"), params: { job }, body: { force: true } };
    try {
      expect((await handleRetryJob(context, call)).id);
    } catch (error) {
      if (error instanceof SkeinError && error.code === "conflict") expect("a conflict");
      throw error;
    }
  }

  #send(route: Route<unknown>): void {
    this.#busy++;
    const over = this.#caller.call(route).catch((error: unknown) => {
      if (!(error instanceof SkeinError && expected.has(error.code))) throw error;
    });
    this.#apps.watch(over.finally(() => this.#busy--));
  }

  /** Returns the input from which the attempt draws its plan. An undo has steps and sleeps of its own. */
  began({ given: { job }, input }: FlowOptions): SimInput {
    this.checker.began(job.number);
    if (undoneName(job.task) === undefined) return input;
    return { ...input, flow: `undo ${JSON.stringify(input)}`, isChild: true };
  }

  unsettled(): string[] {
    return [...(this.#busy > 0 ? ["the operator waits"] : []), ...this.checker.unsettled()];
  }
}
