// Jobs from SQL, on real masters. Their connections pass a proxy, which can hold one message and signal the leader.
// Behind it is PgBouncer in transaction mode. orms.test.ts has a direct connection.

import { mkdtemp, rm } from "node:fs/promises";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import pg from "pg";
import type { Skein } from "skein";
import { createProducer, type SqlStatement } from "skein/producer";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { stepKey } from "../../../src/hashes/step-key.ts";
import { outboxLimits } from "../../../src/journal/postgres/outbox.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { skein as skeinCli } from "../../faults/tools.ts";
import { hasPgBouncer, startPgBouncer, type PgBouncer } from "../../tools/pgbouncer.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { ProcessCluster } from "../process-cluster.ts";
import { writeOutboxApp } from "./outbox-app.ts";

const open = new AsyncDisposableStack();
// The schema's name is a keyword of SQL.
const jobs = createProducer({ schema: "user" });
let postgres: Postgres;
let pooler: PgBouncer;
let cluster: ProcessCluster;
let skein: Skein;
let db: pg.Pool;
let runsOf: (input: unknown) => Promise<number>;
let trap: ((text: string, isAnswer: boolean) => Promise<void> | undefined) | undefined;

async function startProxy(): Promise<number> {
  const pass = async (from: Socket, to: Socket, isAnswer: boolean) => {
    for await (const chunk of from.setNoDelay()) {
      await trap?.(String(chunk), isAnswer);
      to.write(chunk);
    }
  };
  const server = createServer((near) => {
    const far = connect(pooler.port, "127.0.0.1");
    const end = () => void [near.destroy(), far.destroy()];
    Promise.race([pass(near, far, false), pass(far, near, true)]).then(end, end);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  open.defer(() => void server.close());
  return (server.address() as AddressInfo).port;
}

type Step = (text: string, isAnswer: boolean, id: string) => boolean;

const steps = {
  "gets the row": (text, isAnswer, id) => isAnswer && text.includes(id),
  "appends the job": (text, isAnswer, id) =>
    !isAnswer && text.includes("PGCOPY") && text.includes(id),
  "deletes the row": (text, isAnswer) => !isAnswer && /delete from \S+outbox/i.test(text),
  "hears that the row is deleted": (text, isAnswer) => isAnswer && text.includes("DELETE 1\0"),
} satisfies Record<string, Step>;

/** Enqueues a job, and signals the leader at that step. The step's message is held until `release`. */
async function interrupt(step: keyof typeof steps, signal: NodeJS.Signals, id: string) {
  await settled();
  const leader = await cluster.leader();
  const sprung = new Promise<() => void>((resolve) => {
    trap = (text, isAnswer) => {
      if (!steps[step](text, isAnswer, id)) return undefined;
      trap = undefined;
      leader.child.kill(signal);
      return new Promise((release) => resolve(release));
    };
  });
  await run(jobs.sql("echo", id, { id }));
  return { leader, release: await sprung };
}

const run = async ({ text, values }: SqlStatement, on: Pick<pg.Pool, "query"> = db) =>
  String((await on.query(text, values)).rows[0].id);
const call = (args: string) => db.query(`select "user".enqueue(${args})`);
const rows = async () => (await db.query('select id, code from "user".outbox order by id')).rows;
const jobOf = (id: string) => createProducer({ skein }).job("echo", id);
const patient = { callTimeout: "1m" } as const;
const problems = async () => JSON.stringify((await (await cluster.leader()).status())?.verdict);

async function resultOf(id: string, task = "echo") {
  // A repaired row is reported as refused until it is retried.
  await expect.poll(() => createProducer({ skein }).job(task, id).view()).toBeDefined();
  return createProducer({ skein }).job(task, id).result(patient);
}

/** A later row has made its job and that has run, so an earlier one would have too. */
async function settled() {
  await resultOf(await run(jobs.sql("echo")));
  await expect.poll(rows).toEqual([]);
}

async function session() {
  const client = await db.connect();
  onTestFinished(() => client.release(true));
  return client;
}

const hasTools = hasPostgres() && hasPgBouncer();

describe.skipIf(!hasTools)("the outbox (needs PostgreSQL and PgBouncer)", () => {
  beforeAll(async () => {
    const folder = await mkdtemp(join(tmpdir(), "skein-outbox-"));
    open.defer(() => rm(folder, { recursive: true }));
    const app = await writeOutboxApp(folder);
    runsOf = app.runsOf;
    postgres = open.use(await Postgres.start());
    pooler = open.use(await startPgBouncer(postgres));
    const journal = postgres.journalUrl({ schema: "user", port: await startProxy() });
    cluster = open.use(await ProcessCluster.start({ masters: 2, workers: 1, journal, ...app }));
    skein = open.use(await cluster.connect());
    db = new pg.Pool({ connectionString: postgres.tcpUrl() });
    open.defer(() => db.end());
  });
  afterAll(() => open[Symbol.asyncDispose]());

  test("an id makes one job, from SQL and over HTTP, and a statement without one makes a job each time", async () => {
    const once = jobs.sql("echo", "once", { id: "once" });
    await Promise.all([
      run(once),
      run(once),
      createProducer({ skein }).enqueue("echo", "once", { id: "once" }),
    ]);
    const each = createProducer({ skein }).sql("echo", "each", { schema: "user" });
    for (const id of ["once", await run(each), await run(each)]) await resultOf(id);
    await settled();
    expect([await runsOf("once"), await runsOf("each")]).toEqual([1, 2]);
  });

  test("a job's step keys depend only on its row's random id, which a restore preserves", async () => {
    const row = await run(jobs.sql("key"));
    const seed = row.replaceAll("-", "");
    expect(await resultOf(row, "key")).toBe(stepKey({ seed, task: 0 }, "charge"));
  });

  test("with reuseId, a row makes a new job once the earlier one has ended", async () => {
    const again = jobs.sql("echo", "again", { id: "again", reuseId: true });
    for (let i = 0; i < 2; i++) {
      await run(again);
      await settled();
    }
    expect(await runsOf("again")).toBe(2);
  });

  test("a call right after the commit reaches the job that reuses the id", async () => {
    await createProducer({ skein }).enqueue("echo", "plain", { id: "reused" });
    await jobOf("reused").result(patient);
    for (const input of ["first", "second", "third"]) {
      await run(jobs.sql("echo", input, { id: "reused", reuseId: true }));
      expect(await jobOf("reused").result(patient)).toBe(input);
    }
  });

  test("a cancel of a selection includes the job that was just committed", async () => {
    for (const tenant of ["t1", "t2", "t3"]) {
      await run(jobs.sql("echo", tenant, { tenant, delay: "1h" }));
      expect(await createProducer({ skein }).where({ tenant }).cancel()).toMatchObject({ done: 1 });
    }
  });

  test("a cancel of a selection includes a job that was committed behind a backlog", async () => {
    const last = 6 * outboxLimits.roundRowsMax;
    await db.query(`
      select "user".enqueue('echo', '1', null, json_build_object('delay', '1h', 'tenant', 'n' || n / ${last}))
      from generate_series(1, ${last}) n`);
    const where = (tenant: string) => createProducer({ skein }).where({ tenant });
    expect(await where("n1").cancel(patient)).toMatchObject({ done: 1 });
    await where("n0").cancel(patient);
  });

  test("a cancel of a selection does not succeed while a refused row would still become its job", async () => {
    const producer = createProducer({ skein });
    await run(jobs.sql("echo", 1, { tenant: "t4", delay: "1h" }));
    await run(jobs.sql("undeployed", 1, { tenant: "t4", labels: { order: "7" }, queue: "bulk" }));
    await expect.poll(rows).toMatchObject([{ code: "unknown_task" }]);
    for (const selection of [{ tenant: "t4" }, { labels: { order: 7 } }, { queue: "bulk" }])
      await expect(producer.where(selection).cancel()).rejects.toThrow("1 matching row");
    expect(await producer.where({ tenant: "t4", state: "cancelled" }).count()).toBe(1);
    for (const other of [{ tenant: "t5" }, { tenant: "t4", task: "echo" }])
      expect(await producer.where(other).cancel()).toMatchObject({ done: 0 });
    const exitCodeOf = async (filter: string, ...flags: string[]) =>
      (await skeinCli(cluster, "job", "cancel", "--filter", filter, ...flags)).ended();
    // The dashboard adds these states to every filter.
    for (const filter of ["tenant:t4 state:unfinished,failed", "task:undeployed"])
      expect(await exitCodeOf(filter)).toBe(1);
    await run(jobs.sql("echo", 1, { tenant: "t4", delay: "1h" }));
    expect(await exitCodeOf("tenant:t4", "--dry-run")).toBe(0);
    expect(await exitCodeOf("tenant:t4", "--json")).toBe(8);
    for (const term of ["state:failed", "by:ana", "callerId:other", "child:true"])
      expect(await exitCodeOf(`tenant:t4 ${term}`)).toBe(0);
    for (const term of ["queue:other", "unique:other", "created<7d"])
      expect(await exitCodeOf(`tenant:t4 ${term}`)).toBe(0);
    await db.query('delete from "user".outbox');
  });

  test("rows with an ordered key are queued in their order, and one without hold is accepted too", async () => {
    const concurrency = { key: "7", hold: true };
    await run(jobs.sql("echo", 0, { id: "front", concurrency, delay: "1h" }));
    await call(
      `'echo', '1', id => 'behind', options => '{"concurrency": {"key": 7, "hold": true}}'`,
    );
    await resultOf(await run(jobs.sql("echo", 2, { concurrency: { key: "7", limit: 1 } })));
    expect(await jobOf("behind").view(patient)).toMatchObject({ phase: "blocked" });
    await jobOf("front").change({ at: "now" }, patient);
    expect(await resultOf("behind")).toBe(1);
  });

  test("rows with an ordered key stay behind a refused row with that key, and are retried with it", async () => {
    const concurrency = { key: 'a"}\\é', hold: true };
    await settled();
    const client = await session();
    await client.query("begin");
    await run(jobs.sql("undeployed", 1, { id: "k1", concurrency, delay: "1h" }), client);
    await run(jobs.sql("echo", 2, { id: "k2", concurrency }), client);
    await client.query("commit");
    const codes = async () => (await rows()).map(({ code }) => code).join();
    await expect.poll(codes).toBe("unknown_task,conflict");
    await db.query(`update "user".outbox set retry = now() + interval '1 hour'`);
    await run(jobs.sql("echo", 3, { id: "k3", concurrency }));
    await resultOf(await run(jobs.sql("echo", 4, { concurrency: { key: "b", hold: true } })));
    await expect.poll(codes).toBe("unknown_task,conflict,conflict");
    expect((await db.query('select distinct retry from "user".outbox')).rows).toHaveLength(1);
    await db.query(`update "user".outbox set task = 'echo', retry = now()`);
    await expect.poll(rows).toEqual([]);
    expect(await jobOf("k3").view(patient)).toMatchObject({ phase: "blocked" });
    await jobOf("k1").change({ at: "now" }, patient);
    expect(await resultOf("k3")).toBe(3);
  });

  test("a row stays behind a refused row whose input gives the same ordered key, and behind no other", async () => {
    const account = String.raw`"a\/u\\u\u00e9"`;
    const add = (task: string, id: string, input: string) =>
      db.query('select "user".enqueue($1, $2, $3)', [task, input, id]);
    const codes = async () => (await rows()).map(({ code }) => code).join();
    await settled();
    await add("undeployed", "p1", `{"other": "\\u0000\\ud800", "account": ${account}}`);
    await add("post", "p2", "[]");
    await expect.poll(codes).toBe("unknown_task,invalid");
    await db.query(`update "user".outbox set task = 'post', retry = now() + interval '1 hour'`);
    await add("post", "p3", JSON.stringify({ account: JSON.parse(account) }));
    await add("post", "p4", '{"account": 9007199254740993}');
    await resultOf("p4", "post");
    await expect.poll(codes).toBe("unknown_task,invalid,conflict");
    await db.query(`delete from "user".outbox where id = 'p2'`);
    await db.query('update "user".outbox set retry = now()');
    await resultOf("p3", "post");
    const [p1, p3, p4] = await Promise.all(
      ["p1", "p3", "p4"].map((id) => createProducer({ skein }).job("post", id).view()),
    );
    expect(p1?.number).toBeLessThan(p3?.number ?? 0);
    expect([p1?.concurrencyKey, p4?.concurrencyKey]).toEqual([
      p3?.concurrencyKey,
      "account:9007199254740993",
    ]);
  });

  test("a committed job is found immediately, and one whose row is refused says why", async () => {
    for (const id of ["now-1", "now-é", "now-3"]) {
      await run(jobs.sql("echo", id, { id, delay: "1h" }));
      expect(await jobOf(id).cancel()).toMatchObject({ callerId: id, state: "cancelled" });
    }
    await run(jobs.sql("undeployed", 1, { id: "now" }));
    await expect(createProducer({ skein }).job("undeployed", "now").view()).rejects.toMatchObject({
      code: "conflict",
      message: expect.stringContaining("undeployed"),
    });
    await db.query('delete from "user".outbox');
    await expect(jobOf("now").view()).rejects.toMatchObject({ code: "not_found" });
  });

  test("a row that is refused anyway causes no search for earlier rows with its key", async () => {
    await settled();
    let searches = 0;
    trap = (text) => void (searches += Number(text.includes("firstPlace")));
    await run(jobs.sql("undeployed", 1, { concurrency: { key: "c", hold: true } }));
    await expect.poll(rows).toMatchObject([{ code: "unknown_task" }]);
    trap = undefined;
    await db.query('delete from "user".outbox');
    expect(searches).toBe(0);
  });

  test("a job with an ordered key cannot wait for a job that it has enqueued with that key", async () => {
    const options = { concurrency: { key: "8", hold: true } };
    const id = await run(jobs.sql("awaitEcho", options, options));
    expect(await resultOf(id, "awaitEcho")).toBe("cannot_wait");
  });

  test("through PgBouncer, an application's commit makes a job, and its rollback makes none", async () => {
    const client = new pg.Client(postgres.tcpUrl(pooler.port));
    await client.connect();
    onTestFinished(() => client.end());
    for (const id of ["rollback", "commit"]) {
      await client.query("begin");
      await run(jobs.sql("echo", id, { id }), client);
      await client.query(id);
    }
    expect(await resultOf("commit")).toBe("commit");
    await expect(jobOf("rollback").view()).rejects.toMatchObject({ code: "not_found" });
  });

  test("the job has its options, and an owner who needs no token and can get none", async () => {
    const id = await run(jobs.sql("relay", "relayed", { labels: { a: "b" }, priority: 3 }));
    expect(await resultOf(id, "relay")).toEqual([true, "echo"]);
    const view = await createProducer({ skein }).job("relay", id).view();
    expect(view).toMatchObject({ by: ":outbox", labels: { a: "b" }, priority: 3 });
    const tokenFor = (name: string) =>
      skein.client.makeToken({ name, role: "submitter", hash: "ab".repeat(32) });
    await expect(tokenFor(view.by)).rejects.toThrow(/name/);
    // Released versions allow this name.
    await expect(tokenFor("outbox")).resolves.toBeDefined();
  });

  test("options may be built from integers and intervals", async () => {
    await call(`'echo', id => 'typed', options => json_build_object('tenant', 7, 'delay', interval '1 day 2 hours',
      'labels', json_build_object('order', 9007199254740993), 'timeouts', json_build_object('run', interval '1 day 1 second'))`);
    await expect.poll(rows).toEqual([]);
    const view = await jobOf("typed").view();
    expect(view).toMatchObject({ tenant: "7", labels: { order: "9007199254740993" } });
  });

  test("a trigger enqueues, and its jobs keep their order", async () => {
    await db.query(`create table things (n int);
      create function tell() returns trigger language plpgsql as
        $$ begin perform "user".enqueue('echo', to_json(new), 'thing-' || new.n, '{"delay": "1d"}'); return new; end $$;
      create trigger tell after insert on things for each row execute function tell();
      insert into things select generate_series(1, 1100)`);
    await expect.poll(rows).toEqual([]);
    const { items } = await skein.client.jobs({ limit: 1_000 });
    const newestFirst = Array.from({ length: 1_000 }, (_, i) => `thing-${1_100 - i}`);
    expect(items.map(({ callerId }) => callerId)).toEqual(newestFirst);
  });

  test("long numbers, a zero character and half an emoji arrive as they were written", async () => {
    const inputs = ["12345678901234567890123", String.raw`{"z":1e400,"a":"\u0000\ud83e"}`];
    for (const [n, input] of inputs.entries()) {
      await call(`'echo', '${input}', 'exact-${n}', '{"delay": "1d"}'`);
      await expect.poll(rows).toEqual([]);
      const { id } = await jobOf(`exact-${n}`).view();
      const headers = { authorization: `Bearer ${cluster.token}` };
      const response = await fetch(`${cluster.url}/v1/jobs/${id}/tasks/0`, { headers });
      // The view puts a long number in quotes.
      expect(await response.text()).toContain(input.replace("1e400", '"$&"'));
    }
  });

  test("more large inputs than one round takes all arrive", async () => {
    await db.query(`select "user".enqueue('echo', to_json(repeat('x', 262142)), 'large-' || n, '{"delay": "1d"}')
      from generate_series(1, 18) n`);
    await expect.poll(rows).toEqual([]);
    for (let n = 1; n <= 18; n++) expect(await jobOf(`large-${n}`).delete()).toBe(true);
  });

  test.each([
    ["null", /task/],
    ["'no name'", /task/],
    ["'echo', null", /input.*NULL/],
    ["'echo', to_json(repeat('é', 2097152))", /4194306 bytes/],
    ["'echo', id => ''", /id/],
    ["'echo', id => '..'", /id/],
    ["'echo', id => repeat('x', 256)", /id/],
    ["'echo', id => chr(10)", /id/],
    ["'echo', options => null", /options/],
    ["'echo', options => '[]'", /options/],
    ["'echo', options => json_build_object('tenant', repeat('x', 262144))", /options/],
  ])("enqueue(%s) fails with a remedy", async (args, message) => {
    const error = { message: expect.stringMatching(message), hint: expect.any(String) };
    await expect(call(args)).rejects.toMatchObject({ code: "22023", ...error });
  });

  test.each([
    ["callerIdCharsMax", (n: number) => `id => repeat('😀', ${n})`],
    ["enqueueInputBytesMax", (n: number) => `to_json(repeat('x', ${n - 2}))`],
    ["outboxOptionsBytesMax", (n: number) => `options => rpad('{}', ${n})::json`],
  ] as const)("a row at %s becomes a job, and one past it is refused", async (limit, argument) => {
    const { rows: made } = await call(`'echo', ${argument(limits[limit])}`);
    await jobOf(made[0].enqueue).result(patient);
    const past = call(`'echo', ${argument(limits[limit] + 1)}`);
    await expect(past).rejects.toMatchObject({ code: "22023" });
  });

  test("a role needs both grants, and then can do nothing else in the schema", async () => {
    const shop = await session();
    await shop.query("create role shop; set role shop");
    const enqueue = () => run(jobs.sql("echo", "granted"), shop);
    await expect(enqueue()).rejects.toThrow(/permission denied for schema/);
    await db.query('grant usage on schema "user" to shop');
    await expect(enqueue()).rejects.toThrow(/permission denied for function/);
    await db.query('grant execute on function "user".enqueue to shop');
    expect(await resultOf(await enqueue())).toBe("granted");
    const allowed = await shop.query(`
      select proname from pg_proc where pronamespace = '"user"'::regnamespace and has_function_privilege(oid, 'execute')
      union select relname from pg_class where relnamespace = '"user"'::regnamespace and has_table_privilege(oid, 'select, insert, update, delete')`);
    // The second only calls the first, with the rights of its caller.
    expect(new Set(allowed.rows)).toEqual(
      new Set([{ proname: "enqueue" }, { proname: "publish" }]),
    );
  });

  test("refused rows block no others, show as an alert, and run once they are repaired", async () => {
    await call("'ecko', '7', 'a'");
    await call(String.raw`'echo', '1', 'b', '{"de\u0000l''ay": 1}'`);
    await call(`'echo', '1', 'c', '{"id": "other"}'`);
    await call(`'echo', (repeat('[', 9000) || '1e400' || repeat(']', 9000))::json, 'd'`);
    await db.query(
      `select "user".enqueue('absent', id => 'z' || n) from generate_series(1, 600) n`,
    );
    expect(await resultOf(await run(jobs.sql("echo", "behind")))).toBe("behind");
    const codes = (await rows()).filter(({ id }) => id.length === 1).map(({ code }) => code);
    expect(codes).toEqual(["unknown_task", "invalid", "invalid", "invalid"]);
    await expect.poll(problems).toMatch(/rejected 604 rows.*for ecko.*unknown_task.*Did you mean/);
    await db.query(`delete from "user".outbox where id <> 'a';
      update "user".outbox set task = 'echo', retry = retry - interval '1 minute'`);
    expect(await resultOf("a")).toBe(7);
    await expect.poll(problems).not.toMatch(/outbox/);
  });

  test("a conflicting row is set aside and reported, and blocks no ordered key or lookup", async () => {
    const concurrency = { key: "aside", hold: true };
    await resultOf(await run(jobs.sql("echo", "first", { id: "aside", concurrency })));
    await run(jobs.sql("echo", "second", { id: "aside", concurrency }));
    await expect.poll(problems).toMatch(/set aside 1 whose id.*conflict.*another input/);
    const next = await run(jobs.sql("echo", "next", { concurrency }));
    expect(await resultOf(next)).toBe("next");
    await jobOf("aside").delete();
    await expect(jobOf("aside").view()).rejects.toMatchObject({ code: "not_found" });
    const revived = await db.query(
      `update "user".outbox set retry = now() where retry = 'infinity'`,
    );
    expect(revived.rowCount).toBe(1);
    expect(await resultOf("aside")).toBe("second");
    await expect.poll(problems).not.toMatch(/outbox/);
  });

  test("a transaction of an hour holds up no other job, its own runs once, and delays count from the call", async () => {
    const long = await session();
    await long.query("begin isolation level serializable");
    const due = await run(jobs.sql("echo", "due", { delay: "59m" }), long);
    await run(jobs.sql("echo", "early", { id: "early", delay: "2h" }), long);
    await long.query(
      `update "user".outbox set made = made - interval '1 hour' where options::text like '%delay%'`,
    );
    await settled();
    expect(await runsOf("due")).toBe(0);
    await long.query("commit");
    await resultOf(due);
    await settled();
    expect([await runsOf("due"), await runsOf("early")]).toEqual([1, 0]);
    expect(await jobOf("early").view()).toMatchObject({ state: "waiting" });
  });

  test("a job that is deleted before its row does not come back, also under a new leader", async () => {
    await db.query(`create function keep() returns trigger language plpgsql as $$ begin raise 'kept'; end $$;
      create trigger keep before delete on "user".outbox for each row execute function keep()`);
    await resultOf(await run(jobs.sql("echo", "gone", { id: "gone" })));
    expect(await jobOf("gone").delete()).toBe(true);
    await (await cluster.leader()).restart();
    expect(await rows()).toHaveLength(1);
    await db.query('drop trigger keep on "user".outbox');
    await settled();
    expect(await runsOf("gone")).toBe(1);
    // The id is free for another row.
    expect(await resultOf(await run(jobs.sql("echo", "anew", { id: "gone" })))).toBe("anew");
  });

  const names = Object.keys(steps) as (keyof typeof steps)[];

  test.each(names)(
    "the job runs once if all masters and their disks go as the leader %s",
    async (step) => {
      const id = `dies as it ${step}`;
      await interrupt(step, "SIGKILL", id);
      await Promise.all(cluster.masters.map((master) => master.kill()));
      await rm(join(cluster.dir, "masters"), { recursive: true });
      await cluster.startMasters();
      expect(await resultOf(id)).toBe(id);
      await settled();
      expect(await runsOf(id)).toBe(1);
    },
  );

  test.each(names.slice(0, 3))(
    "a deposed leader that %s late makes no second job",
    async (step) => {
      const id = `is deposed as it ${step}`;
      const { leader, release } = await interrupt(step, "SIGSTOP", id);
      await expect.poll(() => runsOf(id)).toBe(1);
      const successor = await cluster.leader();
      const there = createProducer({ url: successor.url, token: cluster.token });
      await there.job("echo", id).result();
      await expect.poll(rows).toEqual([]);
      expect(await there.job("echo", id).delete()).toBe(true);
      leader.resume();
      release();
      await expect.poll(async () => (await leader.status())?.master.leads).toBe(false);
      await settled();
      expect(await runsOf(id)).toBe(1);
    },
  );

  test("a master that leads again does not enqueue what it has read in its earlier term", async () => {
    const id = "read in an earlier term";
    const { leader, release } = await interrupt("gets the row", "SIGCONT", id);
    await expect.poll(() => skein.client.stepDown({})).toBeDefined();
    await resultOf(id);
    expect(await jobOf(id).delete()).toBe(true);
    await expect.poll(() => skein.client.stepDown({})).toBeDefined();
    await expect.poll(async () => (await leader.status())?.master.leads).toBe(true);
    release();
    await settled();
    expect(await runsOf(id)).toBe(1);
  });
});
