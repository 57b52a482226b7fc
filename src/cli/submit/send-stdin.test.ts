import { createHash } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Client } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { limits } from "../../protocol/limits.ts";
import { Cli } from "../invocation/cli.ts";
import { fakeIo, type FakeOptions } from "../fakes.fixture.ts";
import { sendStdin } from "./send-stdin.ts";
import type { StdinSource } from "../process/stdin-source.ts";

const pipe = { kind: "data", isSocket: false, shared: false } as const;
const never = new AbortController().signal;

async function sent(
  chunks: AsyncIterable<Uint8Array> | string,
  source: StdinSource,
  more: { readonly stdin?: boolean; readonly columns?: number; readonly uploadMs?: number } = {},
) {
  const options: FakeOptions = more.columns === undefined ? {} : { columns: more.columns };
  const fake = fakeIo(typeof chunks === "string" ? { ...options, stdin: chunks } : options);
  const stdin = {
    isTTY: fake.stdin.isTTY,
    source: () => Promise.resolve(source),
    [Symbol.asyncIterator]: () =>
      (typeof chunks === "string" ? fake.stdin : chunks)[Symbol.asyncIterator](),
  };
  const stored = new Map<string, Uint8Array>();
  const putPayload = async (hash: string, bytes: Uint8Array) => {
    await delay(more.uploadMs ?? 0);
    stored.set(hash, bytes);
  };
  const cli = new Cli({ ...fake, stdin }, { noColor: true, ascii: false, debug: false });
  const client = { putPayload } as unknown as Client;
  const pieces = await sendStdin(cli, client, { stdin: more.stdin, signal: never });
  const bytes = pieces && Buffer.concat(pieces.map(({ hash }) => stored.get(hash) ?? Buffer.of()));
  return { pieces, text: bytes?.toString("latin1"), said: fake.text.stderr };
}

async function* late(): AsyncGenerator<Uint8Array> {
  await delay(3_600_000);
  yield Buffer.from("a");
}

test("stdin is cut into pieces, however it comes", async () => {
  const all = Buffer.alloc(2 * limits.stdinPieceBytes + 5, "0123456789");
  async function* chunks() {
    for (let at = 0; at < all.length; at += 7_000_001) yield all.subarray(at, at + 7_000_001);
  }
  const { pieces, text } = await sent(chunks(), pipe);
  expect(pieces?.map(({ size }) => size)).toEqual([
    limits.stdinPieceBytes,
    limits.stdinPieceBytes,
    5,
  ]);
  const sum = (data: string | Uint8Array) => createHash("sha256").update(data).digest("hex");
  expect(sum(Buffer.from(text ?? "", "latin1"))).toBe(sum(all));
});

test("a terminal, an empty pipe, and what is not meant give nothing", async () => {
  const nothing = { pieces: undefined, text: undefined, said: "" };
  expect(await sent("", { kind: "none" })).toEqual(nothing);
  expect(await sent("", pipe)).toEqual(nothing);
  expect(await sent("", pipe, { columns: 80 })).toEqual(nothing);
  expect(await sent("a", pipe, { stdin: false })).toEqual(nothing);
});

test("a silent pipe is waited for, and a silent socket is refused unless it is asked for", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const socket = { ...pipe, isSocket: true };
  const all = [sent(late(), pipe), sent(late(), socket), sent(late(), socket, { stdin: true })];
  const settled = Promise.allSettled(all);
  await vi.runAllTimersAsync();
  expect(await settled).toMatchObject([
    { value: { text: "a", said: expect.stringMatching(/Waiting for stdin.* -n/) } },
    { reason: { code: "usage", hint: expect.stringMatching(/-n .* --stdin/) } },
    { value: { text: "a" } },
  ]);
});

test.for([
  ["is told to close stdin while it stays open", 60_000, expect.stringContaining("is closed")],
  ["is not told to close stdin while only the upload is slow", 0, ""],
] as const)("a user %s", async ([, openMs, said]) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  async function* chunks() {
    yield Buffer.from("a");
    await delay(openMs);
  }
  const sending = sent(chunks(), pipe, { uploadMs: 60_000 });
  await vi.runAllTimersAsync();
  expect(await sending).toMatchObject({ text: "a", said });
});

test("a pipe that was sent before stays with its loop, unless it is asked for", async () => {
  const file = { kind: "sent" } as const;
  const { pieces, said } = await sent("b\n", file);
  expect([pieces, said]).toEqual([undefined, expect.stringContaining("stdin is not sent")]);
  expect(await sent("b\n", file, { stdin: true })).toMatchObject({ text: "b\n", said: "" });
});

test("a user is told when stdin cannot be left to another reader", async () => {
  const loop = { ...pipe, shared: true };
  expect((await sent("a", loop)).said).toContain("In a loop that reads stdin, add -n");
  expect((await sent("", loop)).said).toBe("");
  expect((await sent("a", loop, { stdin: true })).said).toBe("");
});
