import { describe, expect, it } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { encodeOutcomes } from "../../protocol/outcome-block.ts";
import { workerOf } from "../columns.ts";
import { sinceOf } from "../columns.ts";
import { explain } from "../explain/explain.ts";
import { dataCluster, filesJson, hashOf, send } from "./data-cluster.fixture.ts";

describe("an input that is away", () => {
  it("makes the task wait longer each time, uncharged and without a processor", () => {
    const cluster = dataCluster();
    const job = cluster.read([[1]]);
    const waits = Array.from({ length: 40 }, () => {
      cluster.end(job, 0, { lacks: 1 });
      expect(cluster.workerOf(1).activeCount).toBe(0);
      const ms = sinceOf(job, 0) - cluster.time;
      cluster.wait(ms);
      return ms / 1_000;
    });
    expect(waits).toEqual([10, 20, 40, ...Array.from({ length: 37 }, () => 60)]);
    cluster.end(job, 0);
    expect([job.ended, job.runCount]).toEqual(["succeeded", 1]);
  });

  it("fails the task after ten minutes without a copy, whatever its retries", () => {
    const cluster = dataCluster(2);
    const retry = { attempts: 9, backoffMs: 1, backoffMaxMs: 1, finalErrors: [] };
    const job = cluster.read([[1], [1]], { retry });
    cluster.takeAway(1);
    cluster.wait(limits.inputGoneMs - 1);
    cluster.end(job, 0, { lacks: 1 });
    cluster.wait(1);
    cluster.end(job, 1, { lacks: 1 });
    expect(cluster.letters(job)).toBe("bF");
    expect(job.tasks.run?.reason[1]).toBe(endReasons.payloadGone.code);
  });

  it("is the reason of the wait, until the task fails for a reason of its own", () => {
    const cluster = dataCluster();
    const retry = { attempts: 2, backoffMs: 1_000, backoffMaxMs: 1_000, finalErrors: [] };
    const job = cluster.read([[7]], { retry });
    cluster.end(job, 0, { lacks: 7 });
    const absent = (hash: string) => `It is waiting for file ${Number(hash)}.`;
    const why = () => explain(cluster.state, job, 0, cluster.time, { absent }).verdict;
    expect(why()).toBe("It is waiting for file 7. It will be retried in 10 s.");
    cluster.wait(10_000);
    cluster.report(1, job, [{ task: 0, code: endReasons.error.code }]);
    expect(why()).toMatch(/^It failed 1 of 2 times/);
  });

  it("sends the task to another worker next", () => {
    const cluster = dataCluster(2);
    const job = cluster.read([[1]]);
    expect(workerOf(job.tasks, 0)).toBe(1);
    cluster.end(job, 0, { lacks: 1 });
    cluster.wait(10_000);
    expect(workerOf(job.tasks, 0)).toBe(2);
  });

  it("changes nothing if the report is of an older attempt", () => {
    const cluster = dataCluster();
    const job = cluster.read([[1]]);
    cluster.giveBack(job, 0);
    cluster.report(1, job, [{ task: 0, attempt: 1, code: endReasons.noInput.code }]);
    expect(cluster.entries.map(({ kind }) => kind)).toEqual(["reported"]);
  });
});

describe("a result with a file that is gone", () => {
  it.each([{}, { makes: 3 }])("runs again at once, and names nothing: %j", (stored) => {
    const cluster = dataCluster();
    const job = cluster.submit();
    cluster.end(job, 0, { ...stored, files: [1, 2], gone: [2] });
    expect([cluster.letters(job), cluster.state.copiesWanted]).toEqual(["a", 0]);
    cluster.end(job, 0, { ...stored, files: [1, 2] });
    expect([job.ended, cluster.useOf(2)?.uses]).toEqual(["succeeded", 1]);
  });

  it("fails if the task returns that file again and again", () => {
    const cluster = dataCluster();
    const job = cluster.submit();
    for (let n = 0; n < limits.resultLossesMax; n++) {
      expect(job.ended).toBe("");
      cluster.end(job, 0, { files: [1], gone: [1] });
    }
    expect(job.tasks.run?.reason[0]).toBe(endReasons.payloadGone.code);
    expect(cluster.useOf(1)).toBeUndefined();
  });

  it("shares that limit with lost values, whose hashes may differ", () => {
    const cluster = dataCluster();
    const job = cluster.submit();
    for (let n = 0; n < limits.resultLossesMax; n++) {
      expect(job.ended).toBe("");
      cluster.end(job, 0, n === 1 ? { files: [n], gone: [n] } : { makes: n, gone: [n] });
    }
    expect(job.tasks.run?.reason[0]).toBe(endReasons.payloadGone.code);
  });

  it("does not affect the other results in the block of an older worker", () => {
    const cluster = dataCluster(1, 2);
    const job = cluster.submit({ tasks: 2 });
    const items = [0, 1].map((task) => {
      const value = new TextEncoder().encode(filesJson([task]));
      return { task, attempt: 1, code: 0, micros: 1, logBytes: 0, value };
    });
    const block = { job: job.number, bytes: encodeOutcomes(items), payloads: [0, 1].map(hashOf) };
    send(cluster, 1, { blocks: [block], gone: [hashOf(1)] });
    expect([cluster.letters(job), cluster.useOf(0)?.uses, cluster.useOf(1)]).toEqual([
      "Sa",
      1,
      undefined,
    ]);
  });
});
