import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { decode, encode } from "@msgpack/msgpack";
import { afterAll, beforeAll, test, vi, expect } from "vitest";
import { WebSocket } from "ws";
import { silentLog } from "../lib/log.ts";
import type { SentMessage } from "../protocol/messages.ts";
import { commandsLabel } from "../protocol/model.ts";
import { expandRun } from "../protocol/run-message.ts";
import { sessionPath } from "../protocol/messages.ts";
import { startMaster } from "./master.ts";
import type { RunningMaster } from "./running-master.ts";

const dataDir = mkdtempSync(join(tmpdir(), "skein-clones-"));
const patiently = { timeout: 120_000 };
let master: RunningMaster;

beforeAll(async () => {
  master = await startMaster({ dataDir, id: "m", port: 0, log: silentLog });
});
afterAll(async () => {
  await master.stop();
  rmSync(dataDir, { recursive: true });
});

/** A worker's session. One that does not answer stands for a machine that has lost its power. */
async function dial(id: string, life: number, { answers = true, leaves = false } = {}) {
  const headers = { authorization: `Bearer ${master.token}` };
  const socket = new WebSocket(master.url + sessionPath, { headers, autoPong: answers });
  const who = { id, incarnation: String(life).repeat(16), version: "0.0.0" };
  const where = { hostname: "box", pid: life, node: "v20", platform: "linux-x64", address: "" };
  const labels = { [commandsLabel.name]: commandsLabel.value, id };
  const amounts = { cpu: 1_000, memory: 4_096_000 };
  const offer = { amounts, labels, pool: "default", namespace: "default", by: "worker" };
  const info = { ...who, ...where, ...offer, protocol: 8 };
  const holds = { held: [], started: [], recorded: 0, reports: [] };
  const leaving = leaves && { leaving: { deadlineMs: 0 } };
  const told: SentMessage[] = [];
  let sent = 0;
  const say = (...messages: object[]) => socket.send(encode([++sent, 0, messages]));
  socket.on("message", (data: Buffer) => {
    const [, , messages] = decode(data) as [number, number, SentMessage[]];
    told.push(...messages);
    const lead = messages.find((message) => message.kind === "lead");
    if (lead)
      say({ kind: "register", term: lead.term, position: null, info, ...holds, ...leaving });
    // Frames that were under way prove nothing, so even a session that does not answer sends them.
    else if (messages.length === 0) say();
  });
  let tcp: Socket | undefined;
  socket.on("upgrade", (response) => (tcp = response.socket));
  await once(socket, "open");
  const address = `127.0.0.1:${tcp?.localPort}`;
  say({ kind: "hello", protocol: [8, 8], journalId: null, position: null, term: 0, ...who });
  const kinds = () => told.map(({ kind }) => kind).filter((kind) => kind !== "masters");
  const closed = () => vi.waitUntil(() => socket.readyState === WebSocket.CLOSED, patiently);
  await vi.waitUntil(
    () => kinds().includes("verdict") || socket.readyState === WebSocket.CLOSED,
    patiently,
  );
  return { socket, address, told, kinds, closed };
}

test("a clone is told both addresses however often it tries, and never displaces the original", async () => {
  const original = await dial("cloned", 1);
  for (const life of [2, 3, 4]) {
    const clone = await dial("cloned", life);
    expect(clone.kinds()).toEqual(["welcome", "refuse"]);
    expect(clone.told.at(-1)).toEqual({
      kind: "refuse",
      code: "worker_id_in_use",
      message: `Worker id "cloned" is in use at both ${original.address} and ${clone.address}. The first, process 1 on box, is still responding and keeps the id.`,
    });
  }
  expect(original.socket.readyState).toBe(WebSocket.OPEN);
});

test("each next life takes over from a session that only looks open, also the third in a minute", async () => {
  let before = await dial("rebooted", 1, { answers: false });
  for (const life of [2, 3, 4]) {
    const next = await dial("rebooted", life, { answers: false });
    expect(next.kinds()).toContain("verdict");
    await before.closed();
    before = next;
  }
});

test("one life that registers again keeps its task, and no log reader waits for its old session", async () => {
  const first = await dial("moved", 1, { answers: false });
  const headers = { authorization: `Bearer ${master.token}` };
  const needs = { required: { id: "moved" } };
  const spec = { task: "t", code: { kind: "command", argv: ["true"] }, needs };
  const submitted = await fetch(`${master.url}/v1/jobs`, {
    method: "POST",
    headers: { ...headers, "content-type": "application/x-ndjson" },
    body: `${JSON.stringify({ spec })}\n1\n`,
  });
  const job = (await submitted.json()) as { id: string };
  expect(job).toHaveProperty("id");
  await vi.waitUntil(() => first.kinds().includes("run"), patiently);
  const reading = fetch(`${master.url}/v1/jobs/${job.id}/tasks/0/logs`, { headers });
  await vi.waitUntil(() => first.kinds().includes("logRequest"), patiently);

  const second = await dial("moved", 1);
  expect(await (await reading).text()).toContain("session was lost");
  const run = second.told.find((message) => message.kind === "run");
  expect(run && expandRun(run, { kind: JSON.parse, labels: JSON.parse })).toMatchObject({
    ranges: [{ attempt: 1 }],
  });
  expect(second.kinds()).not.toContain("refuse");
});

test("a copy of a machine's memory, which has the same incarnation, is refused", async () => {
  await dial("resumed", 1);
  const copy = await dial("resumed", 1);
  await copy.closed();
  expect(copy.told.at(-1)).toMatchObject({ kind: "refuse", code: "worker_id_in_use" });
});

test("the successor of a worker that is leaving is not refused, and gets the id afterward", async () => {
  const old = await dial("replaced", 1, { leaves: true });
  expect((await dial("replaced", 2)).kinds()).toEqual(["welcome"]);
  old.socket.terminate();
  expect((await dial("replaced", 2)).kinds()).toContain("verdict");
});
