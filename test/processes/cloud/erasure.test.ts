// Erasing a tenant on PostgreSQL, with rows in the outbox, a follower, and a leader that dies half way (A20).

import pg from "pg";
import { defineTask, defineTopic } from "skein";
import type { Producer, SqlStatement } from "skein/producer";
import { createWorker } from "skein/worker";
import { expect, test } from "vitest";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { ProcessCluster } from "../process-cluster.ts";

test.skipIf(!hasPostgres())(
  "the next leader finishes an erasure, with the tenant's rows in the outbox (needs PostgreSQL)",
  async () => {
    await using postgres = await Postgres.start();
    const journal = postgres.journalUrl({ schema: "skein" });
    await using cluster = await ProcessCluster.start({ masters: 2, workers: 0, journal });
    await using open = new AsyncDisposableStack();
    const db = new pg.Pool({ connectionString: postgres.tcpUrl() });
    open.defer(() => db.end());
    const commit = ({ text, values }: SqlStatement) => db.query(text, values);
    const ids = async () =>
      (await db.query("select id from skein.outbox order by id")).rows.map(({ id }) => id);

    const [hasBegun, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const refunds: unknown[] = [];
    const access = { url: cluster.urls.join(), token: await cluster.appToken("docs") };
    const worker = open.use(createWorker({ app: "docs", ...access, callTimeout: "1m" }));
    open.defer(() => mayEnd.resolve());
    const jobs = worker.jobs as Producer;
    const run = async () => {
      await commit(jobs.sql("misspelled", null, { id: "inherited" }));
      hasBegun.resolve();
      await mayEnd.promise;
    };
    const undo = async () => {
      await commit(jobs.sql("refund"));
      await commit(jobs.sql("misspelled", null, { id: "owed" }));
    };
    worker.handle(defineTask({ name: "slow", run, undo }));
    worker.handle(
      defineTask({ name: "refund", run: (_: null, ctx) => void refunds.push(ctx.tenant) }),
    );
    worker.handle(
      defineTask({ name: "bill", tenant: { from: "org" }, run: (_input: { org: number }) => {} }),
    );
    const paid = defineTopic<{ org: number; payer: number }>({ name: "paid" });
    for (const from of ["org", "payer"] as const)
      worker.handle(defineTask({ name: from, subscribe: paid, tenant: { from }, run: () => {} }));
    await worker.start();

    await jobs.enqueue("slow", null, { tenant: "7" });
    await hasBegun.promise;
    const shown = new Map<string, string>();
    const changes = jobs.follow({ tenant: 7 });
    const following = (async () => {
      for await (const change of changes) {
        if (change.kind === "job") shown.set(change.job.jobId, change.job.state);
        if (change.kind === "deleted") shown.delete(change.jobId);
        if (change.kind === "reset") shown.clear();
      }
    })();
    open.defer(async () => void (await Promise.all([changes.return(), following])));
    await expect.poll(() => [...shown.values()]).toEqual(["running"]);
    const after = ["0123456789abcdef"];
    await commit(jobs.sql("bill", { org: 7, text: "\0" }, { id: "derived", after }));
    await commit(jobs.sql("bill", { org: 7 }, { id: "overridden", tenant: "8", after }));
    await commit(jobs.sql("bill", { org: 70 }, { id: "foreign", after }));
    await db.query(
      `select skein.enqueue('misspelled', id => 'number', options => '{"tenant": 7}')`,
    );
    const unreadable = `'{"delay": "soon"}'`;
    await db.query(
      `select skein.publish('paid', '{"org": 8, "payer": 7}', 'message', ${unreadable})`,
    );
    await db.query(`select skein.publish('unheard', '1', 'waiting', '{"tenant": "7"}')`);
    const found = await jobs.erase({ tenant: 7, undos: "run", dryRun: true });
    expect(found).toMatchObject({ jobs: 1, outboxRows: 5 });

    const erasing = () => jobs.erase({ tenant: 7, undos: "run", timeout: "1s" });
    await expect(erasing()).rejects.toMatchObject({ code: "wait_expired" });
    await (await cluster.leader()).kill();
    mayEnd.resolve();
    const patient = { timeout: 60_000 };
    const waitsFor = () => erasing().catch((error: Error) => error.message);
    await expect.poll(waitsFor, patient).toContain("An undo has written a row");
    await expect.poll(() => [...shown.values()]).toEqual(["cancelled", "succeeded", "succeeded"]);
    await db.query("update skein.outbox set task = 'refund', retry = now() where id = 'owed'");
    await expect.poll(() => jobs.where({ tenant: 7 }).count(), patient).toBe(0);
    await expect.poll(ids, patient).toEqual(["foreign", "overridden"]);
    expect(refunds).toEqual(["7", "7"]);
    await expect.poll(() => shown.size).toBe(0);
    const { copiesExpireAt } = await jobs.erase({ tenant: 7 });
    expect(Math.floor((Number(copiesExpireAt) - Date.now()) / 86_400_000)).toBe(12);
  },
);
