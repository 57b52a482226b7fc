import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { attemptOf } from "../columns.ts";
import { digest, renewDigestMemory } from "../digest.ts";
import { attempts, FlowCluster } from "../flows/flows.fixture.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job, State } from "../state.ts";
import { savedBy, type SaveRequest } from "./save.ts";

const hashOf = (digit: number) => String(digit).repeat(64);
const digestOf = (state: State) => digest(state, renewDigestMemory(state));

class SavingCluster extends FlowCluster {
  readonly saver: Job;

  constructor(ranks = 1) {
    super();
    this.join("w", { cpu: ranks * 1_000 });
    const spec = { ...attempts(9), ...(ranks > 1 && { gang: true }) };
    this.saver = this.submit({ tasks: ranks, spec });
  }

  /** The value names the attempt and the step. */
  save(task: number, step: number, more: Partial<SaveRequest> = {}) {
    const attempt = attemptOf(this.saver.tasks, task);
    const saved = { step, value: `${attempt}.${step}`, payloads: [] };
    return this.ask({ kind: "save", job: this.saver.number, task, attempt, ...saved, ...more });
  }

  saveAll(...stepsByRank: number[][]): void {
    for (const [rank, steps] of stepsByRank.entries()) {
      for (const step of steps) expect(this.save(rank, step)).toEqual({ ok: true });
    }
  }

  get saved(): (string | undefined)[] {
    const { saver } = this;
    return Array.from({ length: saver.tasks.count }, (_, task) => savedBy(saver, task)?.value);
  }

  steps(task = 0): number[] {
    return this.saver.saves?.byTask.get(task)?.map(({ step }) => step) ?? [];
  }

  /** Ends all attempts with this code, and waits for the next ones. */
  endAll(code: number): void {
    for (let task = 0; task < this.saver.tasks.count; task++) this.end(this.saver, code, task);
    this.wait(10_000);
  }
}

describe("the saves of a task", () => {
  test("give the next attempt the last one, and only two are kept", () => {
    const cluster = new SavingCluster();
    expect(cluster.saved).toEqual([undefined]);
    cluster.saveAll([0, 10, 20]);
    cluster.endAll(endReasons.error.code);
    expect([cluster.saved, cluster.steps()]).toEqual([["1.20"], [10, 20]]);
  });

  test("come only from the current attempt", () => {
    const cluster = new SavingCluster();
    cluster.endAll(endReasons.error.code);
    const over = { ok: false, code: "attempt_over" };
    expect(cluster.save(0, 1, { attempt: 1 })).toMatchObject(over);
    expect(cluster.save(0, 1, { job: 99 })).toMatchObject(over);
    cluster.cancel(cluster.saver);
    expect(cluster.save(0, 1)).toMatchObject(over);
  });

  test("are not undone by a request that is late or repeated", () => {
    const cluster = new SavingCluster();
    cluster.saveAll([1, 2, 2]);
    expect(cluster.save(0, 1)).toMatchObject({ code: "conflict" });
    expect([cluster.saved, cluster.steps()]).toEqual([["1.2"], [1, 2]]);
  });

  test("may replace the last step, and a new attempt may begin anew", () => {
    const cluster = new SavingCluster();
    cluster.saveAll([5]);
    cluster.save(0, 5, { value: "0" });
    expect([cluster.saved, cluster.steps()]).toEqual([["0"], [5]]);
    cluster.endAll(endReasons.error.code);
    cluster.saveAll([1]);
    expect(cluster.saved).toEqual(["2.1"]);
  });

  test.each(["succeeds", "is cancelled"])("free memory and payloads when it %s", (how) => {
    const [saving, idle] = [new SavingCluster(), new SavingCluster()];
    const before = saving.state.bytes;
    saving.save(0, 0, { value: "x".repeat(1_000) });
    expect(saving.state.bytes).toBeGreaterThan(before + 1_000);
    for (const step of [1, 2, 3]) {
      const payloads = [hashOf(step), hashOf(9)];
      saving.save(0, step, { payloads, blobs: payloads });
    }
    const uses = () => [1, 2, 3, 9].map((digit) => saving.state.payloads.get(hashOf(digit))?.uses);
    expect(uses()).toEqual([0, 1, 1, 2]);
    expect(saving.state.payloads.get(hashOf(3))?.copies).toBe(2);
    for (const cluster of [saving, idle]) {
      if (how !== "succeeds") cluster.cancel(cluster.saver);
      cluster.end(cluster.saver);
    }
    expect([uses(), saving.saver.saves]).toEqual([[0, 0, 0, 0], undefined]);
    for (const cluster of [saving, idle]) cluster.wait(limits.payloadGraceMs + 1);
    expect(saving.state.bytes).toBe(idle.state.bytes);
  });

  test("are refused when they are too large, or when memory is full", () => {
    const cluster = new SavingCluster();
    const value = "x".repeat(limits.partBytesMax + 1);
    expect(cluster.save(0, 1, { value })).toMatchObject({ code: "too_large" });
    cluster.state.bytes = limits.stateBytesMax;
    cluster.saveAll([1]);
    cluster.state.bytes = 2 * limits.stateBytesMax;
    expect(cluster.save(0, 2)).toMatchObject({ code: "too_large" });
  });
});

describe("a gang goes on from", () => {
  test("nothing until every rank has saved", () => {
    const cluster = new SavingCluster(3);
    cluster.saveAll([1], [1], []);
    expect(cluster.saved).toEqual([undefined, undefined, undefined]);
  });

  test("the newest step that all ranks have, however far one of them is ahead", () => {
    const cluster = new SavingCluster(2);
    cluster.saveAll([1, 2], [1, 2, 3, 4, 5, 6]);
    cluster.endAll(endReasons.error.code);
    expect([cluster.saved, cluster.steps(1)]).toEqual([
      ["1.2", "1.2"],
      [2, 5, 6],
    ]);
  });

  test("no step that its ranks saved in different rounds", () => {
    const cluster = new SavingCluster(2);
    cluster.saveAll([1, 2], [1]);
    cluster.endAll(endReasons.error.code);
    cluster.saveAll([], [2]);
    expect(cluster.saved).toEqual(["1.1", "1.1"]);
    cluster.saveAll([2], []);
    expect(cluster.saved).toEqual(["2.2", "2.2"]);
  });

  test("the old values of a step that only some ranks have saved again", () => {
    const cluster = new SavingCluster(2);
    cluster.saveAll([1], [1]);
    cluster.endAll(endReasons.error.code);
    cluster.saveAll([1], []);
    expect(cluster.saved).toEqual(["1.1", "1.1"]);
  });
});

test.each([1, 2])("a snapshot has the saves of %i ranks, and the digest counts them", (ranks) => {
  const [cluster, other] = [new SavingCluster(ranks), new SavingCluster(ranks)];
  cluster.saveAll(...[[1, 2], [1]].slice(0, ranks));
  other.saveAll(...[[1, 3], [1]].slice(0, ranks));
  const encoded = structuredClone(encodeState(cluster.state));
  const loaded = decodeState(encoded);
  expect(loaded.jobs.get(cluster.saver.number)?.saves).toEqual(cluster.saver.saves);
  expect(digestOf(loaded)).toBe(digestOf(cluster.state));
  expect(other.saver.otherA).not.toBe(cluster.saver.otherA);
});
