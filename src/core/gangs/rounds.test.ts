import { describe, expect, test } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { encodeStored, storedBit } from "../../protocol/outcome-block.ts";
import { reconcile } from "../workers/reconcile.ts";
import { attempts } from "../flows/flows.fixture.ts";
import { isHeld } from "../flows/held.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { GangCluster, json } from "./gangs.fixture.ts";

const { error, exit, roundOver, workerLost, stopped } = endReasons;
const brokenConnection = json({ name: "GangError", message: "The connection to rank 2 broke." });

/** Three members, each on a worker of its own, and a spare worker. */
function running(spec: Parameters<GangCluster["gang"]>[1] = {}) {
  const cluster = new GangCluster(assertState).hosts(1, 1, 1, 1);
  return { cluster, job: cluster.gang(3, spec) };
}

describe("a round that succeeds", () => {
  test("frees each member's room at once, and records all outcomes together", () => {
    const { cluster, job } = running();
    cluster.endWith(job, 2, {});
    cluster.endWith(job, 0, {});
    expect([cluster.letters(job), cluster.outcomes(), cluster.used(1)]).toEqual(["waw", [], 0]);
    expect(cluster.why(job)).toMatch("It is waiting for 1 other member.");
    cluster.lose(1);
    cluster.endWith(job, 1, {});
    expect(cluster.outcomes().map(({ task, value }) => [task, value])).toEqual([
      [2, "2"],
      [0, "0"],
      [1, "1"],
    ]);
    expect(job.ended).toBe("succeeded");
  });

  test("ends with a small entry and bounded blocks, however large the results are", () => {
    const cluster = new GangCluster(assertState).hosts(64);
    const job = cluster.gang(64);
    const value = json("x".repeat(limits.inlineBytesMax - 2));
    for (let task = 0; task < 63; task++) cluster.endWith(job, task, { value });
    cluster.endWith(job, 63, {});
    expect(JSON.stringify(cluster.entries).length).toBeLessThan(1_000);
    const sizes = cluster.seen("outcomes").map(({ block }) => block.length);
    expect(Math.max(...sizes)).toBeLessThan(2 * limits.partBytesMax);
    expect(cluster.outcomes()).toHaveLength(64);
  });

  test.each([
    ["keeps them if the round succeeds", 0, 1],
    ["lets them go if it fails", error.code, 0],
  ])("holds stored results and files meanwhile, and %s", (_name, code, uses) => {
    const { cluster, job } = running(attempts(2));
    const [result, file] = ["b".repeat(64), "c".repeat(64)];
    const value = encodeStored({ hash: result, size: 1e6, encoding: "json" });
    cluster.endWith(job, 0, { code: storedBit, value }, [result]);
    cluster.endWith(job, 1, { value: json({ hash: file }), payloads: [file] });
    cluster.wait(2 * limits.payloadGraceMs);
    expect(cluster.state.payloads.get(result)).toMatchObject({ uses: 1, copies: 2 });
    expect(cluster.state.payloads.get(file)).toMatchObject({ uses: 1 });
    cluster.end(job, code, 2);
    const left = [result, file].map((hash) => cluster.state.payloads.get(hash)?.uses ?? 0);
    expect(left.map(Math.sign)).toEqual([uses, uses]);
  });
});

describe("a round that breaks", () => {
  test("stops the others, and starts anew only when nothing of it runs", () => {
    const { cluster, job } = running(attempts(2));
    cluster.endWith(job, 0, { logBytes: 7 });
    cluster.end(job, error.code, 1);
    expect(cluster.seen("cancel")).toMatchObject([{ worker: 3, first: 2, reason: roundOver.code }]);
    const over = "Round 1 of its gang is over, because rank 1 ended: its code threw an error.";
    expect(cluster.why(job, 0)).toBe(`${over} It is waiting for 1 other member to stop.`);
    expect(cluster.why(job, 2)).toBe(`${over} It is being stopped on worker w3.`);
    cluster.end(job, roundOver.code, 2);
    expect(cluster.seen("attempt")).toMatchObject([
      { task: 0, worker: 1, reason: roundOver.code, charged: false, logBytes: 7 },
      { task: 1, worker: 2, reason: error.code, charged: true },
      { task: 2, worker: 3, reason: roundOver.code, charged: false },
    ]);
    expect([cluster.letters(job), job.gang?.round]).toEqual(["aaa", 2]);
  });

  test("is one failure, however many members fail, and the gang backs off as a whole", () => {
    const retry = { attempts: 2, backoffMs: 2_000, backoffMaxMs: 2_000, finalErrors: [] };
    const { cluster, job } = running({ retry });
    cluster.endAll(job, error.code);
    expect(cluster.why(job, 2)).toMatch(/^Its gang failed 1 of 2 times, and will restart in \d s/);
    cluster.wait(2_000);
    cluster.endAll(job, error.code);
    expect(cluster.letters(job)).toBe("FCC");
  });

  test("ignores the ends of an earlier round, and ends that come twice", () => {
    const { cluster, job } = running();
    cluster.lose(1);
    cluster.endAll(job, roundOver.code);
    cluster.report(1, job, [{ task: 0, attempt: 1 }]);
    cluster.report(2, job, [{ task: 0, attempt: 1, code: error.code }]);
    expect(cluster.letters(job)).toBe("aaa");
    cluster.report(2, job, [{ task: 0 }, { task: 0, code: error.code }]);
    cluster.endAll(job);
    expect(job.ended).toBe("succeeded");
  });

  test.each<readonly [string, (cluster: GangCluster) => void]>([
    ["lost", (cluster: GangCluster) => cluster.lose(3)],
    ["given back", (cluster: GangCluster) => cluster.giveBack(cluster.job(1), 2)],
    ...(["givenBack", "drained", "resultLost"] as const).map((name) => {
      const { code } = endReasons[name];
      return [name, (cluster: GangCluster) => cluster.end(cluster.job(1), code, 2)] as const;
    }),
  ])("costs nothing if a member is %s, although its neighbours failed first", (_name, fault) => {
    const { cluster, job } = running();
    cluster.end(job, error.code, 0);
    cluster.end(job, endReasons.finalError.code, 1);
    fault(cluster);
    expect(cluster.seen("attempt").map(({ charged }) => charged)).toEqual([false, false, false]);
    expect([cluster.letters(job), job.tasks.run?.failures[0]]).toEqual(["aaa", 0]);
  });

  test("waits for an input that a member lacked", () => {
    const { cluster, job } = running();
    cluster.end(job, endReasons.noInput.code, 1);
    cluster.endAll(job, roundOver.code);
    expect(cluster.why(job, 1)).toMatch("It is waiting for an input");
    cluster.wait(limits.noInputDelayMs);
    expect(cluster.letters(job)).toBe("aaa");
  });

  test("pauses longer each time if it keeps breaking by nobody's fault", () => {
    const { cluster, job } = running();
    const pauses = Array.from({ length: 10 }, () => {
      cluster.giveBack(job, 0);
      cluster.endAll(job, roundOver.code);
      const seconds = Number(/will restart in (\d+) s/.exec(cluster.why(job))?.[1] ?? 0);
      cluster.wait(seconds * 1_000);
      return seconds;
    });
    expect(pauses).toEqual([0, 0, 0, 1, 2, 4, 8, 16, 30, 30]);
  });

  test("leaves a draining worker, which drains although the gang goes on", () => {
    const { cluster, job } = running();
    cluster.ask({ kind: "drain", worker: 1, deadlineMs: 1_000, exit: true, undo: false });
    expect(cluster.letters(job)).toBe("aaa");
    cluster.end(job, endReasons.drained.code);
    cluster.endAll(job, roundOver.code);
    expect([cluster.workersOf(job), cluster.workerOf(1).state]).toEqual([[2, 3, 4], "drained"]);
  });

  test("avoids a worker that died under it, if the others have the room", () => {
    const { cluster, job } = running();
    cluster.lose(1);
    cluster.host("w1", 1, { incarnation: "again" });
    cluster.endAll(job, roundOver.code);
    expect(cluster.workersOf(job)).toEqual([2, 3, 4]);
  });

  test("is poison when it has killed three machines, also if it is always the same one", () => {
    const cluster = new GangCluster(assertState).hosts(1, 1);
    const job = cluster.gang(2);
    for (let life = 0; life < limits.deathsMax; life++) {
      expect(cluster.letters(job)).toBe("aa");
      cluster.host("w1", 1, { incarnation: `life ${life}` });
      cluster.end(job, roundOver.code, 1);
    }
    expect(cluster.outcomes().map(({ code }) => code)).toEqual([
      endReasons.poison.code,
      stopped.code,
    ]);
    expect(job.attemptsLost).toBe(3);
  });
});

describe("after its last attempt", () => {
  test("the first real failure is the only one, and the other members name it", () => {
    const { cluster, job } = running();
    const real = json({ name: "exit", message: "It exited with code 7 in Köln.", exitCode: 7 });
    cluster.endWith(job, 0, { code: error.code, value: brokenConnection });
    cluster.endWith(job, 2, { code: exit.code, value: real });
    cluster.endWith(job, 1, { code: exit.code, logBytes: 5 });
    const [first, ...others] = cluster.outcomes();
    expect(first).toMatchObject({ task: 2, code: exit.code, value: expect.stringMatching(":7}") });
    expect(others).toMatchObject([{ code: stopped.code }, { code: stopped.code, logBytes: 5 }]);
    expect(JSON.parse(others[0]?.value ?? "")).toMatchObject({
      message: "Rank 2 of its gang failed: It exited with code 7 in Köln",
    });
    expect(job.ended).toBe("failed");
  });

  test("a member that ran out of memory is blamed, even if its report came later", () => {
    const { cluster, job } = running();
    cluster.end(job, exit.code, 0);
    cluster.end(job, 0, 1);
    cluster.end(job, endReasons.outOfMemory.code, 2);
    expect(cluster.letters(job)).toBe("CCF");
  });

  test("which a final error makes of any attempt, the gang fails", () => {
    const { cluster, job } = running(attempts(5));
    cluster.end(job, endReasons.finalError.code, 1);
    cluster.endAll(job, roundOver.code);
    expect(cluster.letters(job)).toBe("CFC");
  });

  test("all tasks are held, a retry of one retries all, and all end if nobody retries them", () => {
    const { cluster, job } = running({ onFailure: "ask" });
    cluster.endAll(job, error.code);
    expect([0, 1, 2].map((task) => isHeld(job, task))).toEqual([true, true, true]);
    const answer = cluster.ask({
      kind: "retryHeld",
      job: job.number,
      first: 1,
      count: 1,
      key: null,
    });
    expect([answer, cluster.letters(job)]).toEqual([{ ok: true, retried: 3 }, "aaa"]);
    cluster.endAll(job, error.code);
    cluster.wait(limits.heldTaskMs);
    expect(job.ended).toBe("failed");
  });
});

describe("cancelling one task", () => {
  test("cancels the gang, and keeps the attempts that had ended", () => {
    const { cluster, job } = running(attempts(3));
    cluster.endWith(job, 0, { logBytes: 9 });
    cluster.ask({ kind: "cancelTask", job: job.number, task: 0 });
    expect([cluster.letters(job), job.ended]).toEqual(["CXX", "cancelled"]);
    expect(cluster.seen("attempt")).toMatchObject([{ task: 0, worker: 1, logBytes: 9 }]);
    cluster.endAll(job, endReasons.cancelled.code);
    expect([cluster.letters(job), cluster.used(2)]).toEqual(["CCC", 0]);
  });
});

describe("a new leader", () => {
  const heldBy = (task: number) => [{ job: 1, first: task, count: 1, attempt: 1 }];

  test("goes on with the results that the old one has kept, and resends only what is missing", () => {
    const { cluster, job } = running();
    cluster.endWith(job, 0, {});
    cluster.state = decodeState(encodeState(cluster.state));
    const verdict = (worker: number) => reconcile(cluster.state, cluster.workerOf(worker), []);
    expect([verdict(1).resend, verdict(2).resend]).toMatchObject([[], heldBy(1)]);
    cluster.endAll(cluster.job(1));
    expect(cluster.outcomes()[0]).toMatchObject({ task: 0, code: 0, value: "0" });
  });

  test("stops the members of a broken round, and ends those that never arrived", () => {
    const { cluster } = running();
    cluster.lose(1);
    cluster.state = decodeState(encodeState(cluster.state));
    const job = cluster.job(1);
    const { state } = cluster;
    expect(reconcile(state, cluster.workerOf(2), heldBy(1))).toEqual({
      kill: heldBy(1),
      resend: [],
    });
    expect(reconcile(state, cluster.workerOf(3), [])).toEqual({ kill: [], resend: [] });
    cluster.ask({ kind: "releaseForgotten", worker: 3, incarnation: "w3-1", held: [] });
    cluster.end(job, endReasons.superseded.code, 1);
    const reasons = cluster.seen("attempt").map(({ reason }) => reason);
    expect(reasons).toEqual([workerLost.code, roundOver.code, roundOver.code]);
    expect(cluster.workersOf(job)).toEqual([2, 3, 4]);
  });
});
