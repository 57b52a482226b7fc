import { expect, test } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { appWorker, manifestOf } from "../apps/apps.fixture.ts";
import { attempts, FlowCluster } from "../flows/flows.fixture.ts";
import { packPages } from "../packing/pack.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import { originOfRetry, taskOrigin } from "./origin.ts";

const seedOf = (job: Job) => taskOrigin(job, 0).seed;
const ofRow = { origin: { seed: "row", isCause: true } };

function withApp(): FlowCluster {
  const cluster = new FlowCluster();
  appWorker(cluster, "w1", manifestOf(["refund"]), { amounts: { cpu: 16_000 } });
  return cluster;
}

/** Returns a function that restores the backup. */
function backUp(cluster: FlowCluster): () => void {
  const backup = structuredClone(encodeState(cluster.state));
  return () => void (cluster.state = decodeState(structuredClone(backup)));
}

test("after a restore, a child has its former keys only if it is known to be the same work", () => {
  const cluster = withApp();
  const { number } = cluster.submit();
  const restore = backUp(cluster);
  const seed = (body: string, open = false) => {
    restore();
    return seedOf(cluster.child(cluster.job(number), { body, open, waits: false }));
  };
  expect(seed("a")).toBe(seed("a"));
  expect(seed("a")).not.toBe(seed("b"));
  expect(seed("a", true)).not.toBe(seed("a", true));
});

test("identical children, a replacement and the child of a retry all have their own keys", () => {
  const cluster = withApp();
  const parent = cluster.submit({ spec: { ...attempts(2), ...ofRow } });
  const twins = [cluster.child(parent), cluster.child(parent)];
  for (const job of [...twins, parent]) cluster.end(job, endReasons.error.code);
  cluster.wait(1);
  const retry = cluster.submit({ spec: { origin: originOfRetry(parent, [0]) } });
  const all = [parent, ...twins, cluster.child(parent), cluster.child(retry)];
  expect(new Set(all.map(seedOf)).size).toBe(5);
});

test("a long chain of causes starts over from a job's id", () => {
  const cluster = withApp();
  const origin = { seed: "hook/child/".repeat(93), isCause: true };
  const child = cluster.child(cluster.submit({ spec: { origin } }));
  expect(seedOf(child)).toBe(child.id);
});

test("a hook's job keeps its keys after a restore, even if the failed job is created again too", () => {
  const cluster = withApp();
  const target = { kind: "task", task: "refund" } as const;
  const settings = { on: ["job.failed"], tasks: [], target, by: "token" } as const;
  const who = { by: "token", anyOwner: false, key: null };
  for (const name of ["a", "b"])
    cluster.ask({ kind: "changeHook", name, change: { kind: "set", settings }, ...who });
  const { number } = cluster.submit();
  const restore = backUp(cluster);
  const seeds = () => {
    restore();
    const row = cluster.submit({ spec: ofRow });
    const retry = cluster.submit({ spec: { origin: originOfRetry(row, [0]) } });
    for (const job of [cluster.job(number), row, retry]) cluster.end(job, endReasons.error.code);
    cluster.wait(1_000);
    return [...cluster.state.jobs.values()].filter(({ spec }) => spec.hook).map(seedOf);
  };
  const before = seeds();
  expect(new Set(before).size).toBe(6);
  expect(seeds().filter((seed) => before.includes(seed))).toHaveLength(4);
});

test("a delayed job with a cause is packed, and keeps it", () => {
  const cluster = withApp();
  const job = cluster.submit({ spec: { ...ofRow, delayMs: 60_000 } });
  packPages(cluster.state, Infinity, () => true);
  expect(cluster.job(job.number)).not.toBe(job);
  expect(cluster.job(job.number).spec).toMatchObject(ofRow);
});
