// Uploads and downloads against a server that misbehaves on cue, over the transports of the CLI and the SDK.

import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { appendFileSync, chmodSync, createReadStream, truncateSync, writeFileSync } from "node:fs";
import { readdir, readFile, truncate, utimes } from "node:fs/promises";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { PassThrough } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import { problem } from "../../client/fake-master.fixture.ts";
import { createClient } from "../../client/index.ts";
import { folderWith } from "../../files/folder.fixture.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { httpTransport } from "../../link/http-transport.ts";
import { nodeTransport } from "../../link/node-transport.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { PutProgress } from "../../sdk/data/put.ts";
import { Skein } from "../../sdk/skein.ts";
import { fakeIo } from "../fakes.fixture.ts";
import { Cli } from "../invocation/cli.ts";
import { Transfer } from "./transfer.ts";

type Fault = (request: IncomingMessage, response: ServerResponse) => unknown;

const sha = (bytes: Uint8Array | string) => createHash("sha256").update(bytes).digest("hex");
const large = randomBytes(1_000_000);
const noRoom = new SkeinError("no_room", "No worker has room.");
const hangUp: Fault = (request) => request.once("data", () => request.destroy());

class Store {
  readonly stored = new Map<string, Buffer>();
  /** Each handles one upload or download in place of the store. */
  readonly faults: Fault[] = [];
  readonly transfers: string[] = [];
  /** The number of files in each shared upload. Without it, the route is missing. */
  groups: number[] | undefined;

  async serve(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    const { url = "", method, headers } = request;
    if (url === "/v1/blobs") return response.end('{"workers":[{"bytes":5}]}');
    if (url.endsWith(":check")) {
      const { hash, size } = JSON.parse(await text(request));
      if (size > 1e9) return problem(response, noRoom);
      return response.end(
        JSON.stringify({ stored: this.stored.has(hash) ? { hash, size } : null }),
      );
    }
    if (url.endsWith(":small")) {
      const payloads: string[] = JSON.parse(await text(request)).payloads;
      if (!this.groups) return problem(response, new SkeinError("not_found", "No such route."));
      this.groups.push(payloads.length);
      const all = payloads.map((one) => Buffer.from(one, "base64"));
      for (const bytes of all) this.stored.set(sha(bytes), bytes);
      return response.end(JSON.stringify({ hashes: all.map(sha) }));
    }
    this.transfers.push(`${method} ${headers.range ?? ""}`.trim());
    const fault = this.faults.shift();
    if (fault) return fault(request, response);
    if (method === "GET") {
      const [from = 0, to = Infinity] = headers.range?.match(/\d+/g)?.map(Number) ?? [];
      const bytes = this.stored.get(url.slice(-64))?.subarray(from, to + 1);
      return bytes ? response.end(bytes) : problem(response, new SkeinError("not_found", "No."));
    }
    const bytes = await buffer(request);
    const hash = sha(bytes);
    if (method === "PUT" && !url.endsWith(hash))
      return problem(response, new SkeinError("payload_differs", "No."));
    this.stored.set(hash, bytes);
    return response.end(JSON.stringify({ hash, size: bytes.length }));
  }
}

async function start(kind = "SDK") {
  const store = new Store();
  // Uploads that break off are part of the tests.
  const server = createServer(
    (request, response) =>
      void store.serve(request, response.setHeader("skein-index", "0")).catch(() => {}),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const node = nodeTransport(new Dialer());
  onTestFinished(async () => {
    node.close();
    server.close().closeAllConnections();
  });
  const masters = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
  const client = createClient({
    masters,
    transport: kind === "SDK" ? node.transport : httpTransport,
  });
  return { store, skein: new Skein(client, async () => {}) };
}

async function* streamOf(bytes: Uint8Array, error?: Error) {
  // Like many readers, this one fills the same buffer again and again.
  const reused = new Uint8Array(1_000);
  for (let at = 0; at < bytes.length; at += reused.length) {
    const piece = bytes.subarray(at, at + reused.length);
    reused.set(piece);
    yield reused.subarray(0, piece.length);
  }
  if (error) throw error;
}

describe.each(["SDK", "CLI"])("an upload by the %s", (kind) => {
  test.each([0, 65_535, 65_536, 65_537, 262_145])(
    "stores exactly the %i bytes of each source",
    async (size) => {
      const { skein, store } = await start(kind);
      const bytes = large.subarray(1, size + 1);
      const path = (await folderWith({ a: bytes }))("a");
      for (const source of [
        bytes,
        new Blob([bytes]),
        { path },
        createReadStream(path),
        streamOf(bytes),
      ]) {
        store.stored.clear();
        expect(await skein.put(source)).toMatchObject({ size, hash: sha(bytes) });
        expect([...store.stored.keys()]).toEqual([sha(bytes)]);
      }
    },
  );

  test("is repeated when it breaks off, and left out when the cluster has the file", async () => {
    const { skein, store } = await start(kind);
    const path = (await folderWith({ a: large }))("a");
    store.faults.push(hangUp);
    await skein.put({ path });
    await skein.put({ path });
    expect([store.transfers, [...store.stored.keys()]]).toEqual([["PUT", "PUT"], [sha(large)]]);
  });

  test("of a long stream stores nothing if the stream or the connection ends early", async () => {
    const { skein, store } = await start(kind);
    store.faults.push(hangUp);
    await expect(skein.put(streamOf(large))).rejects.toThrow("The upload of file was interrupted");
    await expect(skein.put(streamOf(large, new Error("gone")))).rejects.toThrow(
      "failed after 1000000 bytes: gone",
    );
    expect(store.stored.size).toBe(0);
  });

  test("stops reading its source when the cluster refuses it half-way", async () => {
    const { skein, store } = await start(kind);
    let isClosed = false;
    async function* huge() {
      try {
        for (let i = 0; i < 1_000; i++) yield large;
        throw new Error("it was read to its end");
      } finally {
        isClosed = true;
      }
    }
    store.faults.push((_, response) => problem(response, noRoom));
    await expect(skein.put(huge())).rejects.toMatchObject({ code: "no_room" });
    await expect.poll(() => isClosed).toBe(true);
  });

  test.each([
    ["grows", "hashing", (path: string) => appendFileSync(path, "x")],
    ["shrinks", "sending", (path: string) => truncateSync(path, 10)],
    ["is rewritten", "sending", (path: string) => writeFileSync(path, Buffer.alloc(large.length))],
  ])("refuses a file that %s during %s", async (_, when, change) => {
    const { skein, store } = await start(kind);
    const path = (await folderWith({ a: large }))("a");
    await utimes(path, 1, 1);
    const onProgress = ({ step }: PutProgress) => step === when && change(path);
    await expect(skein.put({ path }, { onProgress })).rejects.toThrow(
      "changed while it was being read",
    );
    expect(store.stored.size).toBe(0);
  });
});

test("a file that is larger than any disk is refused before it is read", async () => {
  const { skein } = await start();
  const path = (await folderWith({ a: "" }))("a");
  await truncate(path, 2 ** 31);
  await expect(
    skein.put({ path }, { onProgress: () => expect.unreachable() }),
  ).rejects.toMatchObject({ code: "no_room" });
});

test("what cannot be read is refused with the reason", async () => {
  const { skein } = await start();
  const path = (await folderWith())("none");
  await expect(skein.put({ path })).rejects.toThrow("no such file or directory");
  await expect(skein.put(createReadStream(path))).rejects.toThrow("ENOENT");
  await expect(skein.put(new PassThrough().destroy())).rejects.toThrow("Premature close");
  await expect(skein.put("a", { name: "../a" })).rejects.toThrow("is not a valid file name");
  await expect(skein.put(Promise.resolve("a") as never)).rejects.toThrow("Await it");
});

test("eight puts run at a time, a waiting one can be aborted, and streams do not wait", async () => {
  const { skein, store } = await start();
  const held: IncomingMessage[] = [];
  for (let i = 0; i < 8; i++) store.faults.push((request) => held.push(request));
  const all = Promise.all(Array.from({ length: 50 }, (_, i) => skein.put(`text ${i}`)));
  await expect.poll(() => held.length).toBe(8);
  for (const source of ["waits", new PassThrough()])
    await expect(skein.put(source, { signal: AbortSignal.timeout(20) })).rejects.toThrow("timeout");
  await skein.put(streamOf(large));
  expect(store.stored.size).toBe(1);
  for (const request of held) request.socket.destroy();
  await all;
  expect(store.stored.size).toBe(51);
});

test.each(["SDK", "CLI"])("a download by the %s resumes where it was cut off", async (kind) => {
  const { skein, store } = await start(kind);
  const file = await skein.put(large);
  let cut: ServerResponse | undefined;
  store.faults.push((_, response) => (cut = response).write(large.subarray(0, 1)));
  const chunks: Uint8Array[] = [];
  for await (const chunk of file.stream()) if (chunks.push(chunk) === 1) cut?.destroy();
  expect(sha(Buffer.concat(chunks))).toBe(file.hash);
  expect(store.transfers).toEqual(["PUT", "GET", "GET bytes=1-999999"]);
});

test("a damaged download is repeated once, and never saved", async () => {
  const { skein, store } = await start();
  const at = await folderWith();
  const file = await skein.put("right", { name: "a" });
  for (let i = 0; i < 3; i++) store.faults.push((_, response) => response.end("wrong"));
  await expect(file.save(at("a"))).rejects.toThrow("a was corrupted in transit");
  expect(await readdir(at())).toEqual([]);
  await file.save(at("a"));
  expect(await readFile(at("a"), "utf8")).toBe("right");
  store.stored.clear();
  await expect(file.text()).rejects.toThrow("a is no longer stored");
});

test("a terminal shows the progress, and Ctrl-C leaves no temporary file behind", async () => {
  const { skein, store } = await start("CLI");
  const at = await folderWith();
  const io = fakeIo({ columns: 80 });
  using transfer = new Transfer(
    new Cli(io, { noColor: true, ascii: false, debug: false }),
    skein.client,
  );
  const file = transfer.file(await transfer.put(large, { name: "a\nb" }));
  expect(io.text.stderr).toContain("Sending a?b: 256 KiB of 977 KiB");
  store.faults.push((_, response) => response.write("x"));
  const saving = file.save(at("a"));
  await expect.poll(() => io.text.stderr).toContain("Fetching a?b: 1 B of 977 KiB");
  io.interrupt();
  await expect(saving).rejects.toMatchObject({ exit: 130 });
  expect(await readdir(at())).toEqual([]);
});

test.each([
  ["share a request", [], [3], []],
  ["go alone to a master that lacks the route", undefined, undefined, ["PUT", "PUT", "PUT"]],
])(
  "small files %s, and get the references of any other upload",
  async (_, groups, shared, alone) => {
    const { skein, store } = await start("CLI");
    store.groups = groups;
    const at = await folderWith({
      a: "1",
      empty: "",
      full: large.subarray(0, 65_536),
      large,
      "d/e": "",
    });
    chmodSync(at("a"), 0o700);
    const cli = new Cli(fakeIo(), { noColor: true, ascii: false, debug: false });
    using transfer = new Transfer(cli, skein.client);
    for (const name of ["large", "d", "none"])
      expect(transfer.putSmall(at(name), name)).toBeUndefined();
    const names = ["a", "empty", "full"];
    const refs = await Promise.all(names.map(async (name) => transfer.putSmall(at(name), name)));
    expect([store.groups, store.transfers, store.stored.size]).toEqual([shared, alone, 3]);
    expect(refs).toEqual(await Promise.all(names.map((name) => transfer.put({ path: at(name) }))));
  },
);
