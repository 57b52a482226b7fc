// How an attempt treats the steps that a loss holds back (X31).

import { setTimeout } from "node:timers/promises";
import { expect, test } from "vitest";
import { StepCluster } from "../src/core/steps/steps.fixture.ts";
import { lossAt } from "../src/core/lost-commits/lost-commits.fixture.ts";
import { type StepRecord } from "../src/protocol/model/steps.ts";
import { never, type StepPort } from "../src/worker/steps/step-port.ts";
import { Bursts } from "../src/worker/steps/bursts.ts";
import { StepRun } from "../src/worker/steps/step-run.ts";

type Flow = (run: StepRun) => Promise<unknown>;

class Payout extends StepCluster {
  readonly only = this.worker("w", { cpu: 16_000 });
  readonly payout = this.submit();
  readonly log: StepRecord[] = [];
  tries = 0;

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
    const hooks = { onProgress() {}, warn() {}, onLate() {}, onFail() {} };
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

  #collect(): void {
    for (const effect of this.effects)
      if (effect.kind === "steps") this.log.push(...effect.records);
  }
}

test("the step around a withheld one does not time out while a sibling keeps the attempt running", async () => {
  const cluster = new Payout();
  cluster.ask(lossAt(7, cluster.state.wall));
  const flow: Flow = (run) => {
    const wire = () => run.step("wire", () => cluster.tries++, { once: true });
    const slow = () => setTimeout(1_000);
    return Promise.all([run.step("pay", wire, { timeout: 500 }), run.step("report", slow)]);
  };
  expect([await cluster.attempt(flow), cluster.tries]).toEqual(["suspended", 0]);
});
