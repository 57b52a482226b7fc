import { expect, test } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { digestOf } from "../digest.ts";
import { undoWaitText } from "../explain/undos.ts";
import { attempts } from "../flows/flows.fixture.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import { isSuspended } from "../steps/steps.ts";
import { lossTrouble } from "../troubles/trouble.ts";
import { undoable, UndoCluster } from "../undos/undos.fixture.ts";
import { blockingLoss, mayLackStarts } from "./exposure.ts";
import { checkUndoMayRun } from "./withhold.ts";
import { addLoss } from "./apply.ts";

const oldStart = { type: "started", name: "wire", value: "" } as const;
const start = { ...oldStart, mayWait: true } as const;

class LossCluster extends UndoCluster {
  readonly only = this.worker("w", { cpu: 16_000 });
  readonly payout = this.submit({ spec: { ...undoable, ...attempts(1) } });

  loseAt(batch: number): this {
    const { wall } = this.state;
    const facts = { witness: "a client", leader: "", fromWall: wall, untilWall: wall };
    const words = { name: lossTrouble, about: `${batch}`, text: "", hint: null, since: wall };
    this.ask({ kind: "setTrouble", trouble: { ...words, level: "bad", facts }, until: null });
    this.wait(10);
    return this;
  }

  acknowledge(batch: number): void {
    this.ask({ kind: "acknowledgeLoss", batch });
    this.wait(0);
  }

  begins(job: Job): boolean {
    this.record(job, start);
    return this.recorded.includes("started wire");
  }

  /** Continues from a snapshot, and returns the job's new object. */
  reload({ number }: Job): Job {
    const digest = digestOf(this.state);
    this.state = decodeState(structuredClone(encodeState(this.state)));
    expect(digestOf(this.state)).toEqual(digest);
    this.wait(0);
    return this.job(number);
  }
}

test("an earlier job waits without a worker until every loss is acknowledged, also under a new leader", () => {
  const cluster = new LossCluster().loseAt(7).loseAt(9);
  expect(cluster.begins(cluster.payout)).toBe(false);
  cluster.suspend(cluster.payout);
  expect(cluster.used(cluster.only)).toBe(0);
  expect(cluster.begins(cluster.submit())).toBe(true);
  const job = cluster.reload(cluster.payout);
  cluster.acknowledge(7);
  expect(cluster.why(job)).toMatch(/"wire" may have run.*loss at batch 9/);
  cluster.acknowledge(9);
  expect(cluster.begins(job)).toBe(true);
});

test("an acknowledgement that overtakes the suspension is not missed", () => {
  const cluster = new LossCluster().loseAt(7);
  cluster.record(cluster.payout, { type: "sleep", name: "nap", ms: 60_000 });
  cluster.begins(cluster.payout);
  cluster.acknowledge(7);
  cluster.suspend(cluster.payout, 0, 2);
  expect(cluster.begins(cluster.payout)).toBe(true);
});

test("the start of a worker of 0.10.0 is refused each time it is sent, and its task is suspended", () => {
  const cluster = new LossCluster().loseAt(7);
  const send = () => cluster.record(cluster.payout, oldStart, { request: 1 });
  expect([send(), send()]).toMatchObject([{ code: "archive_gone" }, { code: "archive_gone" }]);
  cluster.end(cluster.payout, endReasons.noInput.code);
  expect(isSuspended(cluster.payout, 0)).toBe(true);
  cluster.acknowledge(7);
  expect(send().ok).toBe(true);
});

test("later children, retries and runs for a lost time are exposed, also after the acknowledgement", () => {
  const cluster = new LossCluster();
  const [failed, { wall }] = [cluster.submit(), cluster.state];
  cluster.end(failed, endReasons.finalError.code);
  cluster.loseAt(7);
  const runAt = (at: number) => cluster.submit({ spec: { scheduled: { name: "s", wall: at } } });
  const create = (body: string) => [
    cluster.child(cluster.child(cluster.payout, { body, waits: false })),
    cluster.submit({ spec: { retryOf: failed.id } }),
    runAt(wall),
    runAt(wall + 1),
  ];
  expect(create("a").map((job) => cluster.begins(job))).toEqual([false, false, false, true]);
  cluster.acknowledge(7);
  const lacks = [...create("b"), failed].map((job) => mayLackStarts(cluster.state, job));
  expect(lacks).toEqual([true, true, true, false, false]);
});

test("a detached job is held back only while its sender is", () => {
  const cluster = new LossCluster().loseAt(7);
  const detach = () => cluster.child(cluster.payout, { outlive: true, waits: false });
  expect(blockingLoss(cluster.state, detach())?.batch).toBe(7);
  cluster.acknowledge(7);
  expect(mayLackStarts(cluster.state, detach())).toBe(false);
});

test("the undo of a cancelled job waits only if its task uses once", () => {
  const cluster = new LossCluster();
  const other = cluster.submit({ spec: { task: "other", undo: true } });
  cluster.loseAt(7).begins(cluster.payout);
  cluster.suspend(cluster.payout);
  cluster.cancel(cluster.payout);
  cluster.end(other, endReasons.finalError.code);
  const job = cluster.reload(cluster.payout);
  expect([job, other].map((one) => cluster.undosOf(one).length)).toEqual([0, 1]);
  expect(undoWaitText(cluster.state, job, 0)).toContain("loss at batch 7");
  expect(cluster.state.losses.withheld.size).toBe(0);
  cluster.acknowledge(7);
  expect(cluster.undosOf(job)).toHaveLength(1);
});

test("an undo whose job exists already is suspended before its function", () => {
  const cluster = new LossCluster();
  cluster.begins(cluster.payout);
  cluster.end(cluster.payout, endReasons.finalError.code);
  const undo = cluster.loseAt(7).undoOf(cluster.payout);
  expect(checkUndoMayRun(cluster.state, undo)?.code).toBe("archive_gone");
  cluster.end(undo, endReasons.noInput.code);
  expect(cluster.why(undo)).toContain("loss at batch 7");
  cluster.acknowledge(7);
  expect([isSuspended(undo, 0), checkUndoMayRun(cluster.state, undo)]).toEqual([false, undefined]);
});

test("a gang restarts without a charge until the acknowledgement", () => {
  const cluster = new LossCluster();
  const gang = cluster.submit({ tasks: 2, spec: { gang: true, ...attempts(1) } });
  cluster.loseAt(7);
  for (let round = 0; round < 30; round++) {
    expect(cluster.record(gang, start)).toMatchObject({ code: "archive_gone" });
    cluster.end(gang, endReasons.noInput.code);
    cluster.end(gang, endReasons.roundOver.code, 1);
    expect(cluster.why(gang)).toContain("loss at batch 7");
    cluster.wait(600_000);
  }
  cluster.acknowledge(7);
  expect(cluster.begins(gang)).toBe(true);
});

test("the restore of a state of level 10 holds back once the level has risen", () => {
  const cluster = new LossCluster();
  cluster.state.featureLevel = 10;
  const words = { name: lossTrouble, about: "7", text: "", hint: null };
  const unreported = { ...words, level: "bad", since: 0 } as const;
  addLoss(cluster.state, unreported, { unreported });
  cluster.state.featureLevel = 11;
  expect(cluster.begins(cluster.payout)).toBe(false);
});

test("a loss that was recorded at level 10 holds nothing after the upgrade", () => {
  const cluster = new LossCluster();
  cluster.state.featureLevel = 10;
  expect(encodeState(cluster.loseAt(7).state)).not.toHaveProperty("losses");
  cluster.state.featureLevel = 11;
  expect(cluster.begins(cluster.payout)).toBe(true);
});

test.each(["a start in the backup", "a withheld start", "a withheld undo"])(
  "a restore opens its trouble for %s, and not for a new job's start",
  (cause) => {
    const cluster = new LossCluster();
    const isKnown = cause === "a start in the backup" && cluster.begins(cluster.payout);
    const words = { name: lossTrouble, about: "7", text: "", hint: null };
    const unreported = { ...words, level: "bad", since: 0 } as const;
    addLoss(cluster.state, unreported, { unreported });
    const job = cluster.reload(cluster.payout);
    expect(cluster.begins(cluster.submit({ spec: undoable }))).toBe(true);
    expect(cluster.state.troubles.size).toBe(Number(isKnown));
    if (cause === "a withheld start") cluster.begins(job);
    else cluster.end(job, endReasons.finalError.code);
    expect([...cluster.state.troubles.keys()]).toEqual(["BatchesLost 7"]);
  },
);
