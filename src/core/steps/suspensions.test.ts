import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import type { FollowUp, StepAsk } from "../../protocol/model/steps.ts";
import { digestOf } from "../digest.ts";
import { attempts } from "../flows/flows.fixture.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { StepCluster } from "./steps.fixture.ts";

const call = { code: "v1", after: 0 };
const value: StepAsk = { type: "value", name: "charge", value: "1", call };

function running() {
  const cluster = new StepCluster();
  const worker = cluster.join("w");
  const job = cluster.submit({ spec: attempts(3) });
  const followUp = (kind: FollowUp["kind"], attempt = 1, name = "") => {
    const { info, reports } = cluster.workerOf(worker);
    const from = { worker, incarnation: info.incarnation, n: reports + 1 };
    const followUps = [{ job: job.number, task: 0, attempt, kind, name }];
    cluster.ask({ kind: "report", ...from, blocks: [], returned: [], followUps });
  };
  return { cluster, job, followUp };
}

function suspended() {
  const made = running();
  made.cluster.record(made.job, { type: "wait", name: "paid", ms: 86_400_000, call });
  made.cluster.suspend(made.job, 0, 1, true);
  return made;
}

describe("a provisional suspension", () => {
  test("lasts once it is confirmed", () => {
    const { cluster, job, followUp } = suspended();
    followUp("idle");
    followUp("unconfirmed");
    cluster.wait(2 * limits.stepConfirmMs);
    expect(cluster.letters(job)).toBe("b");
  });

  test("ends without a confirmation, also under a master that has loaded a snapshot", () => {
    const { cluster, job } = suspended();
    const [digest, snapshot] = [digestOf(cluster.state), encodeState(cluster.state)];
    cluster.state = decodeState(snapshot);
    expect(digestOf(cluster.state)).toEqual(digest);
    cluster.wait(limits.stepConfirmMs);
    expect([cluster.recorded, cluster.letters(cluster.job(job.number))]).toEqual([["woken "], "a"]);
  });

  test("is not confirmed by the process of an earlier one", () => {
    const { cluster, job, followUp } = suspended();
    followUp("unconfirmed");
    cluster.suspend(job, 0, 2, true);
    followUp("idle", 1);
    cluster.wait(limits.stepConfirmMs);
    expect(cluster.letters(job)).toBe("a");
  });

  test("ends at once if a late call of an earlier attempt has come while its own attempt ran", () => {
    const { cluster, job, followUp } = suspended();
    followUp("unconfirmed");
    followUp("late", 1, "ask");
    cluster.suspend(job, 0, 2, true);
    expect(cluster.letters(job)).toBe("a");
  });

  test("is not ended for a task that has been cancelled", () => {
    const { cluster, job, followUp } = suspended();
    cluster.cancel(job);
    followUp("late", 1, "ask");
    expect([cluster.recorded, job.steps]).toEqual([[], undefined]);
  });
});

test("the attempt of a cancelled task records values and nothing else, until it is released", () => {
  const { cluster, job } = running();
  cluster.record(job, { ...value, name: "reserve" });
  cluster.cancel(job);
  expect(cluster.record(job, value)).toMatchObject({ ok: true, count: 2 });
  const over = { code: "attempt_over" };
  expect(cluster.record(job, { ...value, type: "exhausted", name: "ship" })).toMatchObject(over);
  cluster.end(job);
  expect(cluster.record(job, { ...value, name: "ship" })).toMatchObject(over);
  expect(job.steps).toBeUndefined();
});

test("waits whose events are there end in the order in which those arrived", () => {
  const { cluster, job } = running();
  for (const name of ["second", "first"].toReversed()) cluster.send(job, name);
  const asks = ["none", "second", "first"].map(
    (name) => ({ type: "wait", name, ms: 9, call }) as const,
  );
  cluster.record(job, value, { asks });
  expect(cluster.recorded).toEqual(["received first", "received second", "wait none"]);
});
