import { createHmac } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingHttpHeaders } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { createProducer } from "skein/producer";
import { Said } from "../faults/tools.ts";
import { ProcessCluster, until } from "./process-cluster.ts";

const sdk = new URL("../../dist/sdk/index.js", import.meta.url).href;
const producer = new URL("../../dist/producer/index.js", import.meta.url).href;
const app = `import { defineApp, defineTask } from "${sdk}";
import { createProducer } from "${producer}";
export default defineApp({ name: "shop" });
export const order = defineTask({
  name: "order",
  run: ({ id }) => { throw new Error("@all card " + id + " was declined"); },
});
export const refund = defineTask({
  name: "refund",
  perSlot: 4,
  run: async ({ job }, ctx) => {
    // This job fails too, and must fire no hook.
    await createProducer({ skein: ctx.skein }).enqueue("order", { id: 0 }, { id: "again" });
    return [job.callerId, job.input.id, job.input.note.length, job.error.message];
  },
});`;

const lookalikeApp = `import { defineApp, defineTask } from "${sdk}";
import { createProducer } from "${producer}";
export default defineApp({ name: "shop" });
export const order = defineTask({ name: "order", run: () => { throw new Error("declined"); } });
export const echo = defineTask({ name: "echo", run: (input) => input });
export const alarm = defineTask({
  name: "alarm",
  run: async ({ job }, ctx) => {
    const input = { skeinHook: 1, a: 2 };
    await createProducer({ skein: ctx.skein }).enqueue("echo", input, { id: "hook" });
    const enqueued = await createProducer({ skein: ctx.skein }).job("echo", "hook").result();
    return { order: job.callerId, child: await ctx.invoke("child", echo, input), enqueued };
  },
});`;

async function receiver() {
  const calls: { headers: IncomingHttpHeaders; body: string }[] = [];
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      calls.push({ headers: request.headers, body });
      response.end();
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => server.close().closeAllConnections());
  return { calls, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/T0/hunter2` };
}

function filesWith(folder: string, word: string): string[] {
  const all = readdirSync(folder, { recursive: true, withFileTypes: true });
  const paths = all.filter((one) => one.isFile()).map((one) => join(one.parentPath, one.name));
  return paths.filter((path) => {
    const bytes = readFileSync(path);
    const isPacked = bytes[0] === 0x1f && bytes[1] === 0x8b;
    return (isPacked ? gunzipSync(bytes) : bytes).includes(word);
  });
}

test("hooks run a task and call a webhook, outlast their leader, and leave no secret in a file", async () => {
  const project = mkdtempSync(join(tmpdir(), "skein-hooks-"));
  onTestFinished(() => rmSync(project, { recursive: true }));
  writeFileSync(join(project, "jobs.mjs"), app);
  const workerArgs = ["--app", join(project, "jobs.mjs")];
  await using cluster = await ProcessCluster.start({ workers: 1, masters: 2, cpus: 4, workerArgs });
  await using skein = await cluster.connect();
  const { client } = skein;
  const { calls, url } = await receiver();
  const key = "hunter2A".repeat(5);
  const cli = async (line: string) => {
    const env = { SKEIN_URL: cluster.urls.join(), SKEIN_TOKEN: cluster.token };
    const said = new Said(line.split(" "), { ...env, CHAT: url, KEY: `whsec_${key}` });
    expect(await said.ended(), said.stderr).toBe(0);
    return said.stdout + said.stderr;
  };
  const set = await cli("hook set chat --on job.failed --webhook-env CHAT --secret-env KEY --json");
  await client.setHook("refund", { on: ["job.failed"], for: ["order"], task: "refund" });
  await client.pauseHook("refund", { paused: true });

  await createProducer({ skein }).enqueue(
    "order",
    { id: 7, note: "x".repeat(200_000) },
    { id: "seven" },
  );
  await until(() => calls.length > 0);
  const { headers, body } = calls[0] ?? { headers: {}, body: "" };
  const signed = [headers["webhook-id"], headers["webhook-timestamp"], body].join(".");
  const mac = createHmac("sha256", Buffer.from(key, "base64")).update(signed).digest("base64");
  expect(headers["webhook-signature"]).toBe(`v1,${mac}`);
  expect(JSON.parse(body).text).toMatch(/of `order` failed: `＠all card 7 was declined`$/);
  expect(body).not.toContain("xxxx");

  await (await cluster.leader()).kill();
  await cluster.leader();
  await client.pauseHook("refund", { paused: false });
  const { last } = await client.hook("refund");
  const refunded = await skein.job(last?.job ?? "").results();
  expect(refunded).toEqual([["seven", 7, 200_000, "@all card 7 was declined"]]);
  await until(
    async () => (await createProducer({ skein }).job("order", "again").view()).state === "failed",
  );
  const { items } = await client.hooks();
  expect(items).toMatchObject([1, 2].map(() => ({ jobs: 1, waiting: 0, failures: 0 })));

  const backup = join(project, "backup");
  await cli(`backup ${backup}`);
  const restored = await cli(`restore ${backup} --data ${join(project, "restored")}`);
  expect(restored).toContain("schedules and hooks are held back");
  await cluster.killAll();
  expect(set + cluster.stderr).not.toContain("hunter2");
  for (const folder of [cluster.dir, project]) {
    expect(filesWith(folder, "sealed1.")).not.toEqual([]);
    expect(filesWith(folder, "hunter2")).toEqual([]);
  }
});

test("an input that looks like a hook's reaches its task, and a hook's job gets its event when it is retried", async () => {
  const project = mkdtempSync(join(tmpdir(), "skein-hooks-"));
  onTestFinished(() => rmSync(project, { recursive: true }));
  writeFileSync(join(project, "jobs.mjs"), lookalikeApp);
  const workerArgs = ["--app", join(project, "jobs.mjs")];
  await using cluster = await ProcessCluster.start({ workers: 1, cpus: 4, workerArgs });
  await using skein = await cluster.connect();
  const { client } = skein;
  await client.setHook("alarm", { on: ["job.failed"], for: ["order"], task: "alarm" });
  const lookalike = { skeinHook: 1, a: 2 };
  await createProducer({ skein }).enqueue("echo", lookalike, { id: "user" });
  expect(await createProducer({ skein }).job("echo", "user").result()).toEqual(lookalike);

  await createProducer({ skein }).enqueue("order", null, { id: "seven" });
  await until(async () => (await client.hook("alarm")).jobs === 1);
  const fired = (await client.hook("alarm")).last?.job ?? "";
  const expected = [{ order: "seven", child: lookalike, enqueued: lookalike }];
  expect(await skein.job(fired).results()).toEqual(expected);
  const retry = await client.retryJob(fired, { again: true });
  expect(await skein.job(retry.id).results()).toEqual(expected);
});
