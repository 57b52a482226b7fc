// The thread that owns a worker's blob store, data port and transfers, so that hashing and forwarded calls never delay
// a heartbeat. It makes no decisions about blobs: blobs.ts does, in the main thread.

import { createHash, randomUUID } from "node:crypto";
import { statfsSync } from "node:fs";
import { link, readdir, readFile, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { delay } from "../../lib/abort.ts";
import { asError } from "../../lib/as-error.ts";
import type { Log, LogFields, LogLevel } from "../../lib/log.ts";
import { notifyParent, serveCalls } from "../../lib/thread-calls.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { type BlobStore, openBlobStore } from "../../payloads/blobs/blob-store.ts";
import { changeOwner } from "../../payloads/blobs/owner.ts";
import { type BlobServer, serveBlobs } from "../../payloads/transfer/blob-server.ts";
import { type Fetch, fetchBlob, fetchSlice } from "../../payloads/transfer/fetch-blob.ts";
import { checkGrant } from "../../payloads/transfer/grants.ts";
import { PeerClient } from "../../payloads/transfer/peer-client.ts";
import { Traffic } from "../../payloads/transfer/traffic.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { LeaderTunnel } from "../forwarding/leader-tunnel.ts";
import { Forwarder } from "../forwarding/forwarder.ts";
import type { ResultSource } from "../payloads/upload.ts";
import type { Fetched } from "./fetches.ts";
import type { BlobRef, Slice } from "./ports.ts";
import { type DiskSpace, roomOf } from "./room.ts";
import type { DataCalls, DataFailure, DataNotice, HandoffRequest } from "./thread-wire.ts";
import type { ListenAddress, Opened, ThreadSettings } from "./thread-wire.ts";

const readingMs = 1_000;
/** A blob that tasks read constantly is verified again after this multiple of the time that its last check took. */
const trustedFactor = 20;

const notify: (notice: DataNotice) => void = notifyParent;
const log = parentLog({});
const fetches = new Map<number, Fetch>();
const checks = new Map<string, Promise<boolean>>();
const lost: string[] = [];
const upgrades = new Forwarder();
const tunnel = new LeaderTunnel();
let settings: ThreadSettings;
let store: BlobStore;
let traffic: Traffic;
let client: PeerClient;
let offered: BlobServer | undefined;
let grants = { key: "", wallAhead: 0 };
let uploadingBytes = 0;
/** A disk that does not report its size is treated as empty. */
let disk: DiskSpace = { size: 2 ** 50, free: 2 ** 50 };

serveCalls<DataCalls, DataFailure>(
  {
    open,
    listen,
    workFor,
    trust: (key, wall) => void (grants = { key, wallAhead: wall - Date.now() }),
    replica: (id, local) => upgrades.set(id, local),
    leader: (address) => tunnel.leadTo(address),
    tunnel: () => tunnel.open(new Dialer(settings.masters)),
    put,
    hand,
    read,
    fetch: (id, blob, slice) => void transfer(id, blob, slice),
    addPeers: (id, peers) => fetches.get(id)?.addPeers(peers),
    cancel: (id) => fetches.get(id)?.cancel(),
    remove: (hashes) => {
      store.delete(hashes).catch((error) => log.warn("failed to delete blobs", { error }));
    },
  },
  {
    encodeError: (error) => {
      const { code, message }: NodeJS.ErrnoException = asError(error);
      return { code, message };
    },
    transfer: (result) =>
      result instanceof Uint8Array && result.buffer instanceof ArrayBuffer ? [result.buffer] : [],
  },
);

async function open(given: ThreadSettings): Promise<Opened> {
  settings = given;
  store = await openBlobStore({ dir: given.storeDir, log, neighbours, onLost });
  traffic = new Traffic(given.bytesPerSecond);
  client = new PeerClient({ masters: given.masters });
  const { port } = await serve({ host: "127.0.0.1", port: 0, nextFree: false, tls: false });
  void watch();
  return { port, found: store.list(), disk: measure() };
}

async function workFor(journalId: string): Promise<void> {
  const back = await changeOwner(settings.workerDir, journalId, log);
  store.adopt(back);
  for (const blob of back) notify({ kind: "stored", blob, disk });
}

/** The stores of the other workers and of the masters in this data directory. */
async function neighbours(): Promise<string[]> {
  const workers = dirname(settings.workerDir);
  if (basename(workers) !== "workers") return [];
  const masters = join(dirname(workers), "masters");
  const all = [...(await inEach(workers, "blobs")), ...(await inEach(masters, "payloads"))];
  return all.filter((dir) => dir !== settings.storeDir);
}

async function inEach(parent: string, name: string): Promise<string[]> {
  const entries = await readdir(parent, { withFileTypes: true }).catch(() => []);
  return entries.filter((one) => one.isDirectory()).map((one) => join(parent, one.name, name));
}

/** Deleting the folder loses all blobs together, so losses are batched into one notice. */
function onLost(hash: string): void {
  if (lost.push(hash) === 1) queueMicrotask(() => notify({ kind: "lost", hashes: lost.splice(0) }));
}

/** Runs until the thread is terminated. */
async function watch(): Promise<void> {
  for (;;) {
    await delay(readingMs);
    await store.checkFolder().catch((error) => log.debug("blob store check failed", { error }));
    const transfers = [...fetches].map(([id, fetch]) => {
      const { bytes, from, idleMs } = fetch.progress();
      return { id, bytes, from, idleMs };
    });
    const totals = { sentBytes: traffic.sent.bytes, receivedBytes: traffic.received.bytes };
    notify({ kind: "reading", reading: { disk: measure(), transfers, ...totals } });
  }
}

function measure(): DiskSpace {
  try {
    const { blocks, bfree, bavail, bsize } = statfsSync(settings.workerDir);
    // As in `df`, the blocks that are reserved for root are no part of the disk.
    if (blocks > 0) disk = { size: (blocks - bfree + bavail) * bsize, free: bavail * bsize };
  } catch {
    // The folder was deleted. The store makes it again, and the last value holds until then.
  }
  return disk;
}

// ── the port ─────────────────────────────────────────────────────────────────────────────

async function listen(endpoint: ListenAddress): Promise<ReturnType<DataCalls["listen"]>> {
  await offered?.[Symbol.asyncDispose]();
  offered = undefined;
  const { port, pin } = (offered = await serve(endpoint));
  return { port, ...(pin !== undefined && { pin }) };
}

function serve(endpoint: ListenAddress): Promise<BlobServer> {
  const grantOf = (text: string) => checkGrant(grants.key, text, Date.now() + grants.wallAhead);
  const { name } = settings;
  return serveBlobs({ ...endpoint, name, store, traffic, log, grantOf, upload, upgrades });
}

const upload: NonNullable<Parameters<typeof serveBlobs>[0]["upload"]> = async (body, expected) => {
  const { bytesMax = Infinity } = settings;
  const { size = 0 } = expected;
  const room = roomOf({ disk: measure(), bytes: store.usage().bytes, bytesMax });
  const maxBytes = room.bytes - uploadingBytes;
  if (size > maxBytes) throw new SkeinError("no_room", "The worker has no space for the upload.");
  uploadingBytes += size;
  try {
    const blob = await store.put(body, { ...expected, maxBytes });
    announce(blob);
    return blob;
  } finally {
    uploadingBytes -= size;
  }
};

function announce(blob: BlobRef): void {
  if (store.has(blob.hash)) notify({ kind: "stored", blob, disk: measure() });
}

// ── transfers ────────────────────────────────────────────────────────────────────────────

async function transfer(id: number, blob: BlobRef, slice: Slice | undefined): Promise<void> {
  const tools = { store, client, traffic, log };
  let fetched: Fetched = { kind: "here" };
  try {
    const fetch = slice ? fetchSlice(tools, blob, [], slice) : fetchBlob(tools, blob, []);
    fetches.set(id, fetch);
    await fetch.done;
  } catch (error) {
    const isFull = error instanceof SkeinError && error.code === "no_room";
    fetched = isFull ? { kind: "no room" } : { kind: "failed", why: asError(error).message };
  }
  fetches.delete(id);
  // The size in a task's input may be wrong, so the size in the store is reported to the leader.
  if (!slice) announce({ hash: blob.hash, size: store.size(blob.hash) ?? 0 });
  notify({ kind: "ended", id, fetched });
}

// ── the files of tasks ───────────────────────────────────────────────────────────────────

async function put(source: ResultSource): Promise<BlobRef | undefined> {
  const blob = await ("bytes" in source ? store.put(source.bytes) : putFile(source.file));
  return store.has(blob.hash) ? blob : undefined;
}

async function putFile(file: string): Promise<BlobRef> {
  const own = join(dirname(file), randomUUID());
  if (!(await tryLink(file, own))) return store.putFile(file);
  try {
    return await store.putFile(own, { move: true });
  } finally {
    await rm(own, { force: true });
  }
}

async function hand(
  hash: string,
  { target, range, isCopy, isFresh }: HandoffRequest,
): Promise<boolean> {
  if (!isCopy && !range) {
    const path = await store.path(hash);
    if (path === undefined || !(isFresh || (await isSound(hash)))) return false;
    if (await tryLink(path, target)) return true;
  }
  return store.copyTo(hash, target, range);
}

/**
 * Verifies a blob's hash. A flipped bit changes neither size nor mtime, and nothing else checks a linked file (B12).
 */
function isSound(hash: string): Promise<boolean> {
  const known = checks.get(hash);
  if (known) return known;
  const began = performance.now();
  const check = store.verify(hash);
  checks.set(hash, check);
  const forget = () => checks.delete(hash);
  check.then((isRight) => {
    if (isRight) setTimeout(forget, trustedFactor * (performance.now() - began));
    else forget();
  }, forget);
  return check;
}

async function read(hash: string): Promise<Uint8Array | undefined> {
  const path = await store.path(hash);
  if (path === undefined) return undefined;
  const bytes = await readFile(path).catch(() => undefined);
  if (bytes && createHash("sha256").update(bytes).digest("hex") === hash) return bytes;
  // This quarantines the file if it is corrupt.
  await store.verify(hash);
  return undefined;
}

/** Some file systems have no hard links. */
function tryLink(from: string, to: string): Promise<boolean> {
  return link(from, to).then(
    () => true,
    () => false,
  );
}

function parentLog(common: LogFields): Log {
  const at = (level: LogLevel) => (message: string, fields?: LogFields) =>
    notify({ kind: "log", level, message, fields: { ...common, ...fields } });
  const levels = { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
  return { ...levels, with: (more) => parentLog({ ...common, ...more }) };
}
