// Real peers on loopback, and peers that answer as a test tells them to. Everything ends with the test.

import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { onTestFinished, vi } from "vitest";
import type { BlobId } from "../blobs/blob-files.ts";
import { newStore } from "../blobs/blobs.fixture.ts";
import { sumsOf } from "../blobs/blocks.ts";
import { parseRange } from "../parse-range.ts";
import { serveBlobs, type BlobServerOptions } from "./blob-server.ts";
import { fetchBlob } from "./fetch-blob.ts";
import { checkGrant, makeGrant, workerKey } from "./grants.ts";
import { PeerClient, type BlobPeer } from "./peer-client.ts";
import { Traffic } from "./traffic.ts";
import { contentRange, headerNames } from "./wire.ts";

export const leaderNow = 1_000;
export const until = (holds: () => boolean) =>
  vi.waitUntil(holds, { timeout: 240_000, interval: 5 });

let started = 0;

type NodeOptions = Partial<BlobServerOptions> & { has?: Buffer; silentMs?: number };

export async function startNode({ has, silentMs = 60_000, ...options }: NodeOptions = {}) {
  const id = `w${++started}`;
  const key = workerKey("token", id, 1);
  const disk = await newStore();
  if (has) await disk.store.put(has);
  const client = new PeerClient({ silentMs });
  const tools = { store: disk.store, client, traffic: options.traffic ?? new Traffic() };
  const grantOf = (text: string) => checkGrant(key, text, leaderNow);
  const endpoint = { name: id, host: "127.0.0.1", port: 0 };
  const server = await serveBlobs({ ...tools, ...endpoint, grantOf, ...options });
  const die = async () => {
    client[Symbol.dispose]();
    await server[Symbol.asyncDispose]();
  };
  onTestFinished(die);
  const peer: BlobPeer = {
    id,
    address: `${server.pin ? "https" : "http"}://127.0.0.1:${server.port}`,
    ...(server.pin && { pin: server.pin }),
    grant: makeGrant(key, { to: "reader", what: "data", until: leaderNow }),
  };
  const fetch = (blob: BlobId, peers: readonly BlobPeer[]) => {
    const running = fetchBlob(tools, blob, peers);
    const over = running.done.catch(() => {});
    onTestFinished(() => {
      running.cancel();
      return over;
    });
    return running;
  };
  const forUploads = { ...peer, grant: makeGrant(key, { to: "m1", what: "store" }) };
  const asReader = { ...peer, partial: true };
  return { ...disk, ...tools, key, port: server.port, peer, asReader, forUploads, fetch, die };
}

/** The right headers are set already. */
export type Reply = (response: ServerResponse, chunk: Buffer, start: number) => unknown;

export async function startFake(bytes: Buffer, reply: Reply) {
  const asked: string[] = [];
  const server = createServer((request, response) => {
    const range = parseRange(request.headers.range ?? "bytes=0-", bytes.length);
    if (typeof range !== "object") return void response.writeHead(400).end();
    const chunk = Buffer.from(bytes.subarray(range.start, range.end));
    response.statusCode = 206;
    response.setHeader("content-length", chunk.length);
    response.setHeader("content-range", contentRange(range, bytes.length));
    response.setHeader(headerNames.sums, sumsOf(chunk, range.start).toString("base64"));
    asked.push(request.url ?? "");
    reply(response, chunk, range.start);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { asked, peer: { id: `fake${++started}`, address, grant: "any" } };
}
