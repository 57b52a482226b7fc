// Drives the chat page of docs/reference/streams.md against its server, which runs in a process of its own.

import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";
import { readdir, readFile } from "node:fs/promises";
import { after, beforeEach, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { EventSource } from "eventsource";
import { begins, callsTool, refuses, reportsError, says, startModel } from "./model-server.js";
import { openChat } from "./page.ts";

const model = await startModel();
let server = await startServer(0);
const api = `http://127.0.0.1:${server.port}/api/chat`;

async function startServer(port) {
  const child = fork("server.js", [String(port)], {
    env: { ...process.env, MODEL_URL: model.url },
  });
  return { child, port: (await once(child, "message"))[0] };
}

async function stopServer(signal) {
  server.child.kill(signal);
  await once(server.child, "exit");
}

async function until(isMet) {
  for (const end = Date.now() + 60_000; !isMet(); await setTimeout(10))
    assert.ok(Date.now() < end, `Timed out: ${isMet}`);
}

function ask(script, files = []) {
  model.script = script;
  const page = openChat([], api);
  return { ...page, done: page.chat.sendMessage({ text: "Hello", files }) };
}

/** What the page shows below the question. */
function shown({ messages }) {
  const parts = messages.slice(1).flatMap((message) => message.parts);
  return parts
    .filter(({ type }) => type !== "step-start")
    .map(({ text, output }) => text ?? `${output?.createdAt} ${output?.page.length}`);
}

function check(chat, expected) {
  const { status, error } = chat;
  const calls = { model: model.prompts.length, tool: model.toolCalls };
  assert.deepEqual(
    { status, error: error?.message, shown: shown(chat), ...calls },
    { status: "ready", error: undefined, ...expected },
  );
}

const row = (size) => `1970-01-01T00:00:00.000Z ${size}`;
const failed = { status: "error", error: "The answer failed." };

beforeEach(() => Object.assign(model, { prompts: [], toolCalls: 0 }));
after(() => stopServer("SIGTERM"));

for (const size of [1, 100_000, 1_000_000]) {
  void test(`a tool returns a Date and a page of ${size} bytes`, async () => {
    const { chat, done } = ask([callsTool(size), says("Whole")]);
    await done;
    check(chat, { shown: [row(size), "Whole"], model: 2, tool: 1 });
    assert.ok(model.prompts[1].includes("1970-01-01") && model.prompts[1].length > size);
  });
}

void test("a tool's output above the limit fails the answer without a retry", async () => {
  const { chat, done } = ask([callsTool(1_100_000)]);
  await done;
  assert.deepEqual(
    [chat.error?.message, model.prompts.length, model.toolCalls],
    [failed.error, 1, 1],
  );
});

void test("a picture of 300 kB reaches the model", async () => {
  const url = `data:image/png;base64,${Buffer.alloc(300_000).toString("base64")}`;
  const { chat, done } = ask([says("Whole")], [{ type: "file", mediaType: "image/png", url }]);
  await done;
  check(chat, { shown: ["Whole"], model: 1, tool: 0 });
  assert.ok(model.prompts[0].includes(url));
});

const faults = {
  "an error": reportsError,
  "a reset": (one) => one.destroy(),
  "an early end": (one) => one.end(),
};
for (const [name, fault] of Object.entries(faults)) {
  void test(`a retry after ${name} replaces the broken answer, and keeps the tool's`, async () => {
    const { chat, done } = ask([callsTool(1), refuses, begins("Broken"), says("Whole")]);
    await until(() => shown(chat).includes("Broken"));
    model.open.forEach(fault);
    await done;
    check(chat, { shown: [row(1), "Whole"], model: 4, tool: 1 });
  });
}

void test("a failure shows an error, and the user can regenerate the answer", async () => {
  const { chat, done } = ask([refuses, refuses, refuses, says("Whole")]);
  await done;
  check(chat, { ...failed, shown: [], model: 3, tool: 0 });
  await chat.regenerate();
  check(chat, { shown: ["Whole"], model: 4, tool: 0 });
});

void test("a repeated request gets the same answer, and runs nothing again", async ({ mock }) => {
  const { mock: requests } = mock.method(globalThis, "fetch");
  await ask([callsTool(1), says("Whole"), says("Another")]).done;
  const repeated = await fetch(...requests.calls[0].arguments);
  assert.match(await repeated.text(), /"Whole"/);
  assert.equal(model.prompts.length, 2);
});

void test("the page shows an answer whose chunks were all lost", async ({ mock }) => {
  const data = { id: "7", role: "assistant", parts: [{ type: "text", text: "Whole" }] };
  const chunks = [{ type: "data-reply", data, transient: true }, { type: "finish" }];
  const body = chunks.map((chunk) => `data: ${JSON.stringify(chunk)}\n\n`).join("");
  mock.method(globalThis, "fetch", async () => new Response(body));
  const { chat, done } = ask([]);
  await done;
  check(chat, { shown: ["Whole"], model: 0, tool: 0 });
});

void test("a reload resumes the answer", async () => {
  const first = ask([callsTool(100_000), begins("Who")]).chat;
  await until(() => shown(first).includes("Who"));
  await first.stop();
  const { chat } = openChat(first.messages.slice(0, 1), api);
  await until(() => shown(chat).includes("Who"));
  model.open.forEach(says("le"));
  await until(() => chat.status !== "streaming");
  check(chat, { shown: [row(100_000), "Whole"], model: 2, tool: 1 });
});

void test("the user's stop ends the model's call, and the chat can continue", async () => {
  const { chat, done, stop } = ask([begins("Half"), says("Whole")]);
  await until(() => shown(chat).includes("Half"));
  await Promise.all([stop(), done, until(() => model.open.size === 0)]);
  check(chat, { shown: ["Half"], model: 1, tool: 0 });
  await chat.sendMessage({ text: "Again" });
  check(chat, { shown: ["Half", "Again", "Whole"], model: 2, tool: 0 });
});

for (const signal of ["SIGTERM", "SIGKILL"]) {
  void test(`the answer survives a deploy that ends its server with ${signal}`, async () => {
    const { chat } = ask([callsTool(100_000), begins("Broken"), says("Whole")]);
    await until(() => shown(chat).includes("Broken"));
    await stopServer(signal);
    server = await startServer(server.port);
    await until(() => chat.status === "ready");
    check(chat, { shown: [row(100_000), "Whole"], model: 3, tool: 1 });
  });
}

void test("a question that is asked during a deploy gets its answer", async () => {
  await stopServer("SIGTERM");
  const { chat, done } = ask([says("Whole")]);
  server = await startServer(server.port);
  await done;
  await until(() => chat.status === "ready" || chat.error?.message === failed.error);
  check(chat, { shown: ["Whole"], model: 1, tool: 0 });
});

void test("an EventSource stops after the end of a stream", async () => {
  const { chat, done } = ask([says("Whole")]);
  await done;
  const data = await readFile(".skein/state-location", "utf8");
  const [master] = await readdir(`${data}/masters`);
  const read = async (file) => (await readFile(`${data}/${file}`, "utf8")).trim();
  const [address, token] = [await read(`masters/${master}/address`), await read("token")];
  const source = new EventSource(`${address}/v1/jobs/${chat.lastMessage.id}/tasks/0/stream`, {
    fetch: (url, init) =>
      fetch(url, { ...init, headers: { ...init.headers, authorization: `Bearer ${token}` } }),
  });
  const ends = [];
  source.addEventListener("end", ({ data }) => ends.push(data));
  await until(() => source.readyState === source.CLOSED);
  assert.deepEqual(ends, ['{"state":"succeeded"}']);
});
