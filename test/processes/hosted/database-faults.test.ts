// `createWorker({ database })` when masters freeze or change their kind of address, and when credentials fail.

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, type AddressInfo } from "node:net";
import { createServer } from "node:tls";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../src/lib/port/free-ports.fixture.ts";
import { hasPostgres, Postgres, postgresPassword } from "../../tools/postgres.ts";
import { Relay } from "../../tools/relay.ts";
import { endProcess } from "../tools.ts";
import { DatabaseSite } from "./database-site.ts";

let postgres: Postgres;

async function begin(database = postgres.journalUrl()) {
  const ca = postgres.certificate;
  const site = new DatabaseSite(database, { NODE_EXTRA_CA_CERTS: ca });
  const master = await site.startMaster();
  const shop = site.startShop();
  await shop.call("start");
  return { site, master, shop };
}

/** Terminates TLS with the database's certificate, and returns the flags of a master behind it. Without one, it responds with 404. */
async function openRouter(target = { host: "127.0.0.2" }): Promise<string[]> {
  const [port = 0] = await freePorts(1);
  const cert = readFileSync(postgres.certificate);
  const key = readFileSync(postgres.certificate.replace(/crt$/, "key"));
  const server = createServer({ cert, key }, (near) => {
    const far = connect(port, target.host);
    far.on("error", () =>
      near.end("HTTP/1.1 404 Not Found\r\nconnection: close\r\n\r\nNo service"),
    );
    near.on("error", () => far.destroy());
    near.pipe(far).pipe(near);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const url = `https://localhost:${(server.address() as AddressInfo).port}`;
  return ["--public-url", url, "--proxy-port", String(port)];
}

describe.skipIf(!hasPostgres())("a worker with database (needs PostgreSQL)", () => {
  beforeAll(async () => void (postgres = await Postgres.start({ tls: true })));
  afterAll(() => postgres[Symbol.asyncDispose]());

  test("leaves a frozen master, with its step, its reader and its calls", async () => {
    const { site, master, shop } = await begin();
    const id = await shop.call("enqueue", "held", "ship");
    const [result, read] = [shop.call("result", id), shop.call("read", id)];
    await expect.poll(() => shop.values).toEqual(["held"]);
    master.kill("SIGSTOP");
    await shop.call("release");
    const between = shop.call("enqueue", "between");
    await site.startMaster();
    expect([await result, await shop.call("result", await between)]).toEqual([1, 1]);
    await read;
    expect(shop.values).toEqual(["held", "ship"]);
    expect(shop.steps.toSorted()).toEqual(["between", "held", "ship"]);
  });

  test("leaves a master that still responds, but has lost the database and was replaced", async () => {
    using relay = await Relay.open(() => postgres.port);
    const schema = "isolated";
    await new DatabaseSite(postgres.journalUrl({ schema, port: relay.port })).startMaster();
    const site = new DatabaseSite(postgres.journalUrl({ schema }));
    const shop = site.startShop();
    await shop.call("start");
    const id = await shop.call("enqueue", "held", "ship");
    await expect.poll(() => shop.steps).toEqual(["held"]);
    relay.greet = () => "reset";
    relay.cutAll();
    await site.startMaster();
    await shop.call("release");
    const next = await shop.call("enqueue", "next");
    expect([await shop.call("result", id), await shop.call("result", next)]).toEqual([1, 1]);
    expect(shop.steps.toSorted()).toEqual(["held", "next", "ship"]);
  });

  test("runs the jobs that a call and SQL have enqueued before its start", async () => {
    const site = new DatabaseSite(postgres.journalUrl());
    await site.startMaster();
    const shop = site.startShop();
    const pool = new pg.Pool({ connectionString: postgres.tcpUrl() });
    await pool.query((await shop.call("sql", "unknown")) as pg.QueryConfig);
    await shop.call("enqueueOwn", "call");
    await pool.query((await shop.call("sql", "declared")) as pg.QueryConfig);
    await pool.end();
    await shop.call("start");
    await expect.poll(() => shop.steps.toSorted()).toEqual(["call", "declared", "unknown"]);
  });

  test("keeps its attempts from a private address to a public one and back", async () => {
    const { site, master, shop } = await begin();
    const id = await shop.call("enqueue", "held 1", "held 2", "ship");
    const [result, read] = [shop.call("result", id), shop.call("read", id)];
    await expect.poll(() => shop.values).toEqual(["held 1"]);
    await endProcess(master, "SIGTERM");
    const routed = await site.startMaster(...(await openRouter()));
    await shop.call("release");
    await expect.poll(() => shop.values).toEqual(["held 1", "held 2"]);
    const second = await shop.call("enqueue", "held 3");
    await expect.poll(() => shop.steps).toContain("held 3");
    await endProcess(routed, "SIGTERM");
    await shop.call("release");
    await site.startMaster();
    expect([await result, await shop.call("result", second)]).toEqual([1, 1]);
    await read;
    expect(shop.steps).toEqual(["held 1", "held 2", "held 3", "ship"]);
  });

  test("stops when its token is revoked, and derives another at the next start", async () => {
    const { site, shop } = await begin();
    await site.command("token", "revoke", "shop");
    await expect.poll(() => shop.problems.join()).toContain("kind: 'stopped'");
    await expect(shop.call("enqueueOwn", "refused")).rejects.toThrow("Call start again");
    await shop.call("start");
    await shop.call("enqueueOwn", "again");
    await expect.poll(() => shop.steps).toEqual(["again"]);
  });

  test("keeps its attempt through a restart of PostgreSQL, and runs a job from SQL", async () => {
    const { shop } = await begin();
    const id = await shop.call("enqueue", "held");
    await expect.poll(() => shop.steps).toEqual(["held"]);
    await postgres.stop();
    await shop.call("release");
    const between = shop.call("enqueue", "between");
    await postgres.restart();
    expect([await shop.call("result", id), await shop.call("result", await between)]).toEqual([
      1, 1,
    ]);
    const pool = new pg.Pool({ connectionString: postgres.tcpUrl() });
    await pool.query((await shop.call("sql", "row")) as pg.QueryConfig);
    await pool.end();
    await expect.poll(() => shop.steps).toEqual(["held", "between", "row"]);
    expect(shop.problems.join()).not.toMatch(/stopped|restarted/);
  });

  test("records steps through a standby that started after a restart of PostgreSQL", async () => {
    const env = { NODE_EXTRA_CA_CERTS: postgres.certificate };
    const site = new DatabaseSite(postgres.journalUrl(), env);
    const target = { host: "127.0.0.2" };
    const flags = await openRouter(target);
    await site.startMaster(...flags);
    const shop = site.startShop();
    await shop.call("start");
    await postgres.restart();
    await site.startMaster(...flags, "--listen", "127.0.0.3");
    // The session stays with the leader, which alone knows the database's old id.
    target.host = "127.0.0.3";
    await shop.call("enqueue", "pack", "ship");
    await expect.poll(() => shop.steps).toEqual(["pack", "ship"]);
  });

  test("joins the new cluster after its schema was dropped, and closes during an outage", async () => {
    const { site, master, shop } = await begin(postgres.journalUrl({ schema: "dropped" }));
    await endProcess(master, "SIGKILL");
    await postgres.query("DROP SCHEMA dropped CASCADE");
    const next = await site.startMaster();
    await expect.poll(() => shop.problems.join()).toContain("kind: 'restarted'");
    await shop.call("enqueueOwn", "fresh");
    await expect.poll(() => shop.steps).toEqual(["fresh"]);
    postgres.signal("SIGSTOP");
    onTestFinished(() => postgres.signal("SIGCONT"));
    await endProcess(next, "SIGKILL");
    await expect.poll(shop.processes).toHaveLength(2);
    await shop.close();
  });

  test("rejects a wrong password without showing it", async () => {
    const wrong = postgres.journalUrl().replace(postgresPassword, "hunter2");
    const shop = new DatabaseSite(wrong).startShop();
    for (const name of ["start", "enqueue"]) {
      const said = await shop.call(name).catch(String);
      expect(said).toContain("password");
      expect(said).not.toContain("hunter2");
    }
    await shop.close();
  });
});
