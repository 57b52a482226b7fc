import { expect, test } from "vitest";
import { Cluster } from "../../../core/cluster.fixture.ts";
import { receiptFor, receivedRows } from "../../../core/ids/outbox.ts";
import { outboxLimits } from "../../../journal/postgres/outbox.ts";
import { silentLog } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import { ApiWorld } from "../../api/api-world.fixture.ts";
import { ofOutbox } from "../../health/troubles/of-outbox.ts";
import { OutboxDrain } from "./drain.ts";

test("the SQL function has the limits of an enqueue", () => {
  expect(outboxLimits.jsonBytesMax).toBe(limits.enqueueInputBytesMax);
  expect(outboxLimits.idCharsMax).toBe(limits.callerIdCharsMax);
});

test("the receipts of a whole round outlast any time", () => {
  const cluster = new Cluster();
  const rows = Array.from({ length: outboxLimits.roundRowsMax }, (_, n) => `row ${n}`);
  for (const key of rows.map((row, n) => receiptFor(cluster.state, row, n)))
    cluster.submit({ key });
  cluster.wait(2 * limits.clientForgottenMs);
  expect(receivedRows(cluster.state)).toEqual(rows);
});

test("reads that stay slow get a tenth of the time, and one that fails is a trouble until the next", async () => {
  await using world = await ApiWorld.open();
  const reads = [1, 50, 50, "fails", 1] as const;
  const seen: [restMs: number, troubles: number][] = [];
  let now = 0;
  const after = (ms: number, fire: () => void) => {
    if (now > 0) seen.push([ms, ofOutbox(drain.facts).length]);
    if (seen.length < reads.length) setImmediate(fire);
    return () => {};
  };
  const read = async () => {
    const ms = reads[seen.length] ?? 0;
    if (ms === "fails") throw new Error("The database is away.");
    now += ms;
    return { rows: [], isFull: false };
  };
  const nothing = async () => undefined;
  const drain: OutboxDrain = new OutboxDrain({
    table: { schema: "skein", read, remove: nothing, refuse: nothing, refused: nothing },
    clock: { now: () => now, wall: () => now, after },
    loop: world.master.loop,
    log: silentLog,
    enqueue: () => Promise.reject(new Error("There are no rows.")),
  });
  await expect.poll(() => seen.join(" ")).toBe("100,0 100,0 450,0 1000,1 100,0");
});
