// Runs examples/shop as its team would: installed, type-checked and bundled, with PostgreSQL and three masters.
// The tests are the days of one shop, so each builds on those before it.

import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import type { Skein } from "skein";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { createProducer } from "skein/producer";
import { installFrom, linkSkein } from "../../tools/frameworks.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { Terminal, type Typed } from "../../tools/terminal.ts";
import { endProcess, ProcessCluster, until } from "../process-cluster.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const opened: AsyncDisposable[] = [];
let terminal: Terminal;
let postgres: Postgres;
let cluster: ProcessCluster;
let skein: Skein;
let worker: Typed;
let shopUrl = "";
let isInstalled = false;

/** What the mock of the provider has accepted, by idempotency key. */
const accepted = new Map<string, { to?: string; text?: string; id?: string }>();
const provider = { refusals: 0, refused: 0 };

const mailsTo = (name: string) =>
  [...accepted.values()].filter(({ to }) => to === name).map(({ text = "" }) => text);
const stateOf = async (id: number) =>
  (await postgres.query(`SELECT state FROM orders WHERE id = ${id}`))[0];
const resultOf = (id: number) => createProducer({ skein }).job("order", String(id)).result();
const pay = (order: number) => call("POST", "/payments", { order, id: `payment-${order}` });
const place = (id: number, customer: string, payWithin?: string) =>
  call("PUT", `/orders/${id}`, { seller: "books", customer, cents: 1_250, payWithin });

async function call(method: string, path: string, body = {}): Promise<Record<string, unknown>> {
  const response = await fetch(shopUrl + path, { method, body: JSON.stringify(body) });
  // As a payment provider does, while the cluster has no leader.
  if (response.status === 503) return call(method, path, body);
  const answer = (await response.json()) as Record<string, unknown>;
  expect({ status: response.status, answer }).toMatchObject({ status: 200 });
  return answer;
}

async function startProvider(): Promise<string> {
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      if (provider.refused < provider.refusals) {
        provider.refused++;
        return response.writeHead(429, { "retry-after": "1" }).end();
      }
      accepted.set(String(request.headers["idempotency-key"]), body as object);
      return response.end();
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  opened.push(server);
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function asAdmin() {
  return { SKEIN_URL: cluster.urls.join(), SKEIN_TOKEN: cluster.token };
}

async function startWorker(id: string): Promise<void> {
  const flags = `--id ${id} --data ${cluster.dir} --cpus 2 --app src/jobs.ts --env-file .env`;
  worker = terminal.start(`skein worker ${flags}`, asAdmin());
  const hasJoined = async () => {
    expect(worker.child.exitCode, worker.text.stderr).toBe(null);
    return (await skein.client.workers()).items.some((one) => one.id === id);
  };
  await until(hasJoined);
}

async function waitsForPayment(id: number): Promise<void> {
  const { id: job } = await createProducer({ skein }).job("order", String(id)).view();
  const why = async () => (await terminal.ok(`skein why ${job}`, asAdmin())).stdout;
  await expect.poll(() => stateOf(id)).toBe("reserved");
  await expect.poll(why).toContain('It is waiting for the event "paid"');
}

describe.skipIf(!hasPostgres())("the shop, which needs PostgreSQL and the npm registry", () => {
  beforeAll(async () => {
    opened.push((postgres = await Postgres.start()));
    opened.push((cluster = await ProcessCluster.start({ masters: 3, workers: 0 })));
    const providerUrl = await startProvider();
    opened.push((terminal = await Terminal.open()), (skein = await cluster.connect()));
    isInstalled = await installFrom(terminal, join(root, "examples/shop"));
    if (!isInstalled) return;
    await linkSkein(terminal.project);
    await postgres.query(await readFile(join(terminal.project, "schema.sql"), "utf8"));
    const env = {
      PORT: 0,
      DATABASE_URL: postgres.url,
      PROVIDER_URL: providerUrl,
      REVIEW_AFTER: "1s",
    };
    await terminal.write(
      ".env",
      Object.entries(env)
        .map((pair) => pair.join("="))
        .join("\n"),
    );
    await Promise.all([terminal.ok("npm run build"), startWorker("first")]);
    const made = await terminal.ok("skein token create shop --role producer --json", asAdmin());
    const { token } = JSON.parse(made.stdout) as { token: string };
    const api = terminal.start("node --env-file=.env dist/api.cjs", {
      ...asAdmin(),
      SKEIN_TOKEN: token,
    });
    [shopUrl] = await api.prints(/http:\/\/\S+/);
  });
  afterAll(async () => {
    for (const one of opened.toReversed()) await one[Symbol.asyncDispose]();
  });

  const day = (title: string, body: () => Promise<void>) =>
    test(title, (context) => (isInstalled ? body() : context.skip()));

  day(
    "its code has no type errors, and the server's bundle has none of the jobs' code",
    async () => {
      await terminal.ok(`${join(root, "node_modules/.bin/tsc")} -p .`);
      const bundle = await readFile(join(terminal.project, "dist/api.cjs"), "utf8");
      expect(bundle).toContain("/v1/enqueue");
      expect(bundle).not.toContain("templates/invoice.svg");
    },
  );

  day("an order that is paid before it has begun gets an invoice and two mails", async () => {
    await terminal.ok("skein queue pause default", asAdmin());
    await place(1, "ada");
    expect(await pay(1)).toEqual({ outcome: "accepted" });
    await terminal.ok("skein queue resume default", asAdmin());

    expect(await resultOf(1)).toBe("done");
    expect(mailsTo("ada")).toEqual(["Order 1: 12.50 EUR", "How was order 1?"]);
    const signature = "SELECT encode(substring(invoice FROM 2 FOR 3), 'escape') FROM orders";
    expect(await postgres.query(signature)).toEqual(["PNG"]);
  });

  day("an order that is placed and paid twice runs once", async () => {
    const first = await place(2, "ben");
    expect(await place(2, "ben")).toMatchObject({ jobId: first["jobId"], created: false });
    await waitsForPayment(2);
    const body = JSON.stringify({ seller: "games", customer: "ben", cents: 1_250 });
    expect((await fetch(`${shopUrl}/orders/2`, { method: "PUT", body })).status).toBe(409);
    expect([await pay(2), await pay(2)]).toEqual([
      { outcome: "accepted" },
      { outcome: "duplicate" },
    ]);

    expect(await resultOf(2)).toBe("done");
    expect(await pay(2)).toEqual({ outcome: "duplicate" });
    expect(mailsTo("ben")).toHaveLength(2);
  });

  day("unpaid orders expire, and a payment that comes too late is refunded once", async () => {
    await Promise.all([place(3, "cleo", "1s"), place(4, "dan", "1s")]);
    expect([await resultOf(3), await resultOf(4)]).toEqual(["expired", "expired"]);
    expect([await pay(3), await pay(3)]).toEqual([{ outcome: "late" }, { outcome: "late" }]);

    await createProducer({ skein }).job("refund", "payment-3").result();
    expect([...accepted.values()].filter(({ id }) => id)).toEqual([{ id: "payment-3" }]);
    expect([await stateOf(3), await stateOf(4)]).toEqual(["expired", "expired"]);
  });

  day("an order whose job is no longer kept does not begin again", async () => {
    // The shortest retention is an hour. A delete frees the id in the same way.
    for (const id of ["2", "4"]) await createProducer({ skein }).job("order", id).delete();
    expect([await pay(2), await pay(4)]).toEqual([{ outcome: "duplicate" }, { outcome: "late" }]);
    expect(await place(4, "dan")).toEqual({ id: "4", created: false });

    await createProducer({ skein }).job("refund", "payment-4").result();
    const isGone = { code: "not_found" };
    await expect(createProducer({ skein }).job("refund", "payment-2").view()).rejects.toMatchObject(
      isGone,
    );
    await expect(createProducer({ skein }).job("order", "2").view()).rejects.toMatchObject(isGone);
    await expect(createProducer({ skein }).job("order", "4").view()).rejects.toMatchObject(isGone);
    expect([await stateOf(2), await stateOf(4)]).toEqual(["paid", "expired"]);
    expect(await call("DELETE", "/customers/dan")).toEqual({ orders: 1 });
  });

  day("a cancelled order refunds its payment once, whether it came before or after", async () => {
    await terminal.ok("skein queue pause mail", asAdmin());
    await Promise.all([place(20, "hana"), place(21, "hana")]);
    await waitsForPayment(21);
    await pay(20);
    await expect.poll(() => stateOf(20)).toBe("paid");
    for (const id of [20, 21]) await call("DELETE", `/orders/${id}`);
    expect([await pay(20), await pay(21)]).toEqual([{ outcome: "duplicate" }, { outcome: "late" }]);

    await expect.poll(() => Promise.all([20, 21].map(stateOf))).toEqual(["refunded", "cancelled"]);
    await createProducer({ skein }).job("refund", "payment-21").result();
    const refunded = [...accepted.values()].flatMap(({ id }) => id?.match(/^payment-2\d$/) ?? []);
    expect(refunded.toSorted()).toEqual(["payment-20", "payment-21"]);
    await terminal.ok("skein queue resume mail", asAdmin());
  });

  day(
    "a deploy reaches suspended orders, although the leader and their worker are killed",
    async () => {
      const ids = [5, 6, 7];
      await Promise.all(ids.map((id) => place(id, "eve")));
      await place(8, "eve");
      for (const id of [...ids, 8]) await waitsForPayment(id);
      const code = await readFile(join(terminal.project, "src/jobs.ts"), "utf8");
      const leader = await cluster.leader();
      await Promise.all([leader.kill(), endProcess(worker.child, "SIGKILL")]);
      const changed = code
        .replace("Order ${id}:", "Your order ${id}:")
        .replace('setState(id, "reserved")', 'Promise.reject("a finished step ran again")');
      await terminal.write("src/jobs.ts", changed);
      for (const id of ids) expect((await pay(id))["outcome"]).not.toBe("late");
      await startWorker("second");

      expect(await Promise.all(ids.map(resultOf))).toEqual(["done", "done", "done"]);
      const receipts = mailsTo("eve").filter((text) => text.endsWith("EUR"));
      expect(receipts.toSorted()).toEqual(ids.map((id) => `Your order ${id}: 12.50 EUR`));
    },
  );

  day(
    "mails that are answered with 429 more often than they have attempts are sent later",
    async () => {
      provider.refusals = 3;
      await call("POST", "/sellers/books/newsletters", { to: ["finn"], text: "News" });

      await expect.poll(() => mailsTo("finn")).toEqual(["News"]);
      expect(provider.refused).toBe(3);
    },
  );

  day("a seller who floods the queue does not hold up another", async () => {
    const before = accepted.size;
    const to = Array.from({ length: 300 }, (_, i) => `reader-${i}`);
    await terminal.ok("skein queue pause mail", asAdmin());
    await call("POST", "/sellers/flood/newsletters", { to, text: "Sale" });
    await call("POST", "/sellers/calm/newsletters", { to: ["gus"], text: "Hello" });
    await terminal.ok("skein queue resume mail", asAdmin());

    await expect.poll(() => accepted.size - before).toBe(to.length + 1);
    const turn = [...accepted.values()].slice(before).findIndex((mail) => mail.to === "gus");
    // Two mails are under way at once, and may overtake each other.
    expect(turn).toBeLessThan(10);
  });

  day("a deleted customer is in no job anymore, and her waiting order is gone too", async () => {
    const list = "skein job list --children --limit 1000 --json";
    const mentions = async () => /\beve\b/.test((await terminal.ok(list, asAdmin())).stdout);
    expect(await mentions()).toBe(true);

    expect(await call("DELETE", "/customers/eve")).toEqual({ orders: 4 });
    await expect.poll(mentions).toBe(false);
    await expect(createProducer({ skein }).job("order", "8").view()).rejects.toMatchObject({
      code: "not_found",
    });
    expect(await resultOf(1)).toBe("done");
    expect(cluster.errors).toEqual([]);
  });
});
