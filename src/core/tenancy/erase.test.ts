// The core's part of an erasure (A20). src/master/api/erasure has the tests of its entire course.

import { expect, test } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import { LimitCluster, perSecond, using } from "../call-limits/call-limits.fixture.ts";
import { plainSpec } from "../cluster.fixture.ts";
import { digestOf } from "../digest.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { ErasureStep } from "./erase.ts";
import { erasureKey } from "./erasure.ts";

LimitCluster.check = assertState;

const acme = { tenant: "acme", app: null };

const begin = (cluster: LimitCluster) =>
  cluster.ask({ kind: "beginErasure", ...acme, waivesUndos: false, call: "c1" });
const take = (cluster: LimitCluster, step: ErasureStep, term = cluster.state.term) =>
  cluster.ask({ kind: "erase", of: erasureKey(acme), term, step });

test("it is refused below its feature level", () => {
  expect(begin(new LimitCluster(1, 11))).toMatchObject({ code: "not_yet" });
});

test("a snapshot keeps it, and a step from the lookup of another term changes nothing", () => {
  const cluster = new LimitCluster(0);
  const job = cluster.add({ tenant: "acme" });
  begin(cluster);
  const step = { kind: "cancel", jobs: [job] } as const;
  expect(take(cluster, step, cluster.state.term - 1)).toMatchObject({ code: "stalled" });
  const copy = decodeState(structuredClone(encodeState(cluster.state)));
  expect([copy.erasures, digestOf(copy)]).toEqual([
    cluster.state.erasures,
    digestOf(cluster.state),
  ]);
  expect([take(cluster, step), take(cluster, step)]).toMatchObject([
    { changed: 1 },
    { changed: 0 },
  ]);
});

test("a task that is about to be cancelled is told to wait, so that it reacts to no error", () => {
  const cluster = new LimitCluster();
  const { id } = cluster.job(cluster.add({ tenant: "acme" }));
  begin(cluster);
  const rest = { parts: [], open: false, key: null, archived: new Map(), strictQueues: false };
  const sender = { job: id, tenant: "acme" };
  const answer = cluster.ask({
    kind: "submit",
    id: "f".repeat(16),
    spec: plainSpec,
    sender,
    ...rest,
  });
  expect(answer).toMatchObject({ code: "stalled", retryAfter: 1 });
});

test("its end removes the tenant from the limits per tenant", () => {
  const cluster = new LimitCluster();
  const limit = { ...perSecond("calls", 100), per: "tenant" } as const;
  cluster.finish(...["acme", "globex"].map((tenant) => cluster.add({ tenant, ...using(limit) })));
  begin(cluster);
  take(cluster, { kind: "end" });
  expect([...cluster.state.ledger.buckets.keys()]).toEqual([expect.stringContaining("globex")]);
});
