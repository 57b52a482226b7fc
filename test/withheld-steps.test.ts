// How an attempt treats the steps that a loss holds back (X31). A withdrawn step may have succeeded in the lost batches.

import { setTimeout } from "node:timers/promises";
import { expect, test } from "vitest";
import { StepCluster } from "../src/core/steps/steps.fixture.ts";
import { isSuspended } from "../src/core/steps/steps.ts";
import { lossTrouble } from "../src/core/troubles/trouble.ts";
import { type StepRecord } from "../src/protocol/model/steps.ts";
import type { StepArgument } from "../src/sdk/step-context.ts";
import { never, type StepPort } from "../src/worker/slots/steps/step-port.ts";
import { Bursts } from "../src/worker/slots/steps/bursts.ts";
import { StepRun } from "../src/worker/slots/steps/step-run.ts";

type Flow = (run: StepRun) => Promise<unknown>;

class Payout extends StepCluster {
  readonly only = this.worker("w", { cpu: 16_000 });
  readonly payout = this.submit();
  readonly log: StepRecord[] = [];
  readonly problems: string[] = [];
  tries = 0;

  race(run: StepRun): Promise<unknown> {
    const wire = ({ noEffect }: StepArgument) => noEffect(new Error(`refusal ${++this.tries}`));
    const options = { once: true, retry: { attempts: 5, backoff: "1s" } };
    return Promise.race([run.wait("sleep", "deadline", "2s"), run.step("wire", wire, options)]);
  }

  /** Resolves with the attempt's result, or with "failed" or "suspended". */
  attempt(flow: Flow): Promise<unknown> {
    const port: StepPort = {
      exchange: async ({ add: asks = [], after, wait }) => {
        if (wait) return never();
        if (asks[0]) {
          this.record(this.payout, asks[0], { asks });
          this.#collect();
        }
        return { records: this.log.slice(after), holdsUp: false };
      },
      store: never,
      load: never,
      submit: never,
      results: never,
    };
    const codec = { encode: JSON.stringify, decode: JSON.parse, code: "v1" };
    const tries = { finalErrors: [], attemptsMax: 1, isLast: () => true };
    const times = { quietMs: 60_000, overdueMs: 1, lingerMs: () => 60_000 };
    const warn = (text: string) => void this.problems.push(text);
    const hooks = { onProgress() {}, warn, onLate() {}, onFail() {} };
    return new Promise((resolve) => {
      const onHalt = () => resolve("suspended");
      const bursts = new Bursts();
      bursts.open();
      const run = new StepRun({
        port,
        bursts,
        hasHistory: true,
        ...codec,
        ...tries,
        ...times,
        ...hooks,
        onHalt,
      });
      flow(run)
        .then(
          (value) => run.finish({ value }),
          (error: unknown) => run.finish({ error }),
        )
        .then(resolve, () => resolve("failed"));
    });
  }

  /** The backoff and the deadline have both ended by the time of the loss. */
  override lose(): void {
    this.wait(3_000);
    this.#collect();
    const words = { name: lossTrouble, about: "7", text: "", hint: null, since: this.state.wall };
    this.ask({ kind: "setTrouble", trouble: { ...words, level: "bad" }, until: null });
  }

  acknowledge(): void {
    this.ask({ kind: "acknowledgeLoss", batch: 7 });
    this.#collect();
    this.wait(0);
    this.#collect();
  }

  #collect(): void {
    for (const effect of this.effects)
      if (effect.kind === "steps") this.log.push(...effect.records);
  }
}

test("the step around a withheld one does not time out while a sibling keeps the attempt running", async () => {
  const cluster = new Payout();
  cluster.lose();
  const flow: Flow = (run) => {
    const wire = () => run.step("wire", () => cluster.tries++, { once: true });
    const slow = () => setTimeout(1_000);
    return Promise.all([run.step("pay", wire, { timeout: 500 }), run.step("report", slow)]);
  };
  expect([await cluster.attempt(flow), cluster.tries]).toEqual(["suspended", 0]);
});
