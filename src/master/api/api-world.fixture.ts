// A master for API tests, served over real HTTP on loopback. The loop, sessions, hub and auth check are real. The
// journal and archive are in memory, and workers are simulated by requests to the loop.
//
// The master's time stands still until the test advances it, so a stall of the process cannot cause a timeout.

import { mkdtemp, rm } from "node:fs/promises";
import { request as httpRequest } from "node:http";
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { attemptOf, stateOf } from "../../core/columns.ts";
import { featureLevels } from "../../core/masters/feature-level.ts";
import { inputsOf } from "../../core/parts.ts";
import { createState } from "../../core/state.ts";
import { MemoryStore, openMemoryJournal, type MemoryJournal } from "../../journal/memory.ts";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { createLog, silentLog, type Log, type LogFields } from "../../lib/log.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { openPayloadStore } from "../../payloads/payload-store.ts";
import { limits } from "../../protocol/limits.ts";
import { protocolVersion } from "../../protocol/messages.ts";
import { taskState } from "../../protocol/model.ts";
import type { Manifest } from "../../protocol/model/apps.ts";
import type { WorkerInfo } from "../../protocol/model/workers.ts";
import { encodeOutcomes, type OutcomeItem } from "../../protocol/outcome-block.ts";
import { MemoryArchive } from "../storage/archive/memory-archive.fixture.ts";
import { openHistory, type History } from "../storage/history/history.ts";
import { Registry } from "../health/metrics/registry.ts";
import { propose } from "../deciding/loop/propose.ts";
import { StateMachine } from "../deciding/state-machine/state-machine.ts";
import type { Master } from "../wiring/parts.ts";
import { InlineLogs } from "../storage/logs/inline-logs.fixture.ts";
import { KeptLogs } from "../storage/logs/kept-logs.ts";
import type { Standby } from "../masters/peers/peers.ts";
import { socketsOf } from "./serve.ts";
import { serveUpgrades } from "../access/sockets/upgrades.ts";
import { wire } from "../wiring/wiring.ts";
import { createApi, type Api, type ApiOptions } from "./api.ts";

export const token = "secret-token-of-this-test";

export interface Answered {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** The raw body. `text` is decompressed. */
  readonly bytes: Buffer;
  readonly text: string;
  readonly json: Record<string, unknown>;
}

export interface Asked {
  readonly body?: string | Uint8Array;
  readonly type?: string;
  readonly headers?: OutgoingHttpHeaders;
  /** Called with each chunk as it arrives. */
  readonly onPiece?: (piece: Buffer) => void;
  readonly signal?: AbortSignal;
}

export interface Others {
  live: Standby[];
  /** The other masters' addresses. */
  addresses?: string[];
  newsAgeMs: number;
  isLeaderGone?: boolean;
  /** The target of each step-down. */
  readonly stepsDown: (string | null)[];
}

/** Returns the outcome that a fake worker reports for a task. */
export type Answerer = (task: number, input: string) => Partial<OutcomeItem> & { text?: string };

const { archiveBytesMax } = limits;
const incrementMs = 100;
/** The masters of one journal share a clock. */
const clocks = new WeakMap<MemoryStore, HandClock>();

export class ApiWorld {
  readonly master: Master;
  readonly clock: HandClock;
  api: Api;
  readonly journal: MemoryJournal;
  readonly archive: MemoryArchive;
  readonly logs: InlineLogs;
  readonly usage: { journalBytes: number; share: number };
  /** This master's view of the other masters. Tests may change it. */
  readonly others: Others;
  readonly logged: { level: string; message: string; fields: LogFields }[];
  port = 0;
  stopMaster = (): void => {};
  cutSockets = (): void => {};
  #reports = new Map<number, number>();
  readonly folder: string;

  private constructor(
    parts: Pick<
      ApiWorld,
      "master" | "clock" | "api" | "journal" | "archive" | "logs" | "usage" | "others" | "logged"
    >,
    folder: string,
  ) {
    this.master = parts.master;
    this.clock = parts.clock;
    this.api = parts.api;
    this.journal = parts.journal;
    this.archive = parts.archive;
    this.logs = parts.logs;
    this.usage = parts.usage;
    this.others = parts.others;
    this.logged = parts.logged;
    this.folder = folder;
  }

  /** A master on a store that already has batches only follows it, and never stands for election. */
  static async open(
    options: ApiOptions = {},
    id = "m1",
    store = new MemoryStore(),
    { keepsHistory = false } = {},
  ): Promise<ApiWorld> {
    const clock = clocks.get(store) ?? new HandClock(Date.now());
    clocks.set(store, clock);
    const folder = await mkdtemp(join(tmpdir(), "skein-api-"));
    const journal = await openMemoryJournal({ store });
    const archive = new MemoryArchive();
    const logged: ApiWorld["logged"] = [];
    const log = logInto(logged);
    const payloads = await openPayloadStore({ dir: folder, log });
    const usage = { journalBytes: 0, share: 0 };
    const identity = {
      id,
      incarnation: "0123456789abcdef",
      addresses: [] as string[],
      levels: featureLevels,
    };
    const logs = new InlineLogs(join(folder, "logs"), clock);
    // No snapshots are kept, and a history only for tests that look back.
    const history = keepsHistory
      ? await historyIn(folder, journal, clock)
      : { add() {}, begins() {}, async write() {}, queuedBytes: 0 };
    const snapshots = { serve() {}, appended() {} };
    const stores = { journal, archive, payloads, logStore: logs, history, snapshots, objects: {} };
    const wall = () => clock.wall();
    let loads = 0;
    const wired = await wire({
      clock,
      identity,
      token,
      dialer: new Dialer(),
      journalUrl: "memory:",
      version: "0.0.0",
      settings: { strictQueues: false, allowedHosts: ["127.0.0.1", "localhost"] },
      dir: folder,
      stores: { ...stores, archiveBytesMax, retentionClock: { wall, latest: wall } } as never,
      usage: { usage, dispatchMax: () => 20_000 },
      log,
      others: () => [],
      // At first, the batches are left to the tail, so that they are performed too.
      loadState: () => replayed(journal, clock, loads++ > 0),
      halt: (why) => log.error("halted", { why }),
    });
    const others: Others = { live: [], newsAgeMs: 0, stepsDown: [] };
    const master = withOthers(wired, others);
    const api = createApi(master, options);
    const world: ApiWorld = new ApiWorld(
      { master, clock, api, journal, archive, logs, usage, others, logged },
      folder,
    );
    await world.#listen();
    identity.addresses.push(`http://127.0.0.1:${world.port}`);
    world.cutSockets = serveUpgrades({ ...api, paths: socketsOf(wired, api) });
    world.stopMaster = () => stopParts(wired);
    await (store.head.index === 0 ? lead(wired) : follow(wired));
    return world;
  }

  async #listen(): Promise<void> {
    const { server } = this.api;
    // Node measures these in real time.
    Object.assign(server, { headersTimeout: 0, requestTimeout: 0, keepAliveTimeout: 0 });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    this.port = (server.address() as AddressInfo).port;
  }

  /** Replaces the HTTP API, which then knows only the state and the archive, as after a failover. */
  async restartApi(): Promise<void> {
    await this.api.close();
    // Each API registers its gauges.
    Object.assign(this.master.metrics, { registry: new Registry() });
    this.api = createApi(this.master);
    await this.#listen();
  }

  /** Advances time in small increments, and lets the master react to each. */
  async pass(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= incrementMs) {
      this.clock.pass(Math.min(leftMs, incrementMs));
      await settled();
    }
  }

  /** Advances time by `ms` as soon as the master sets a timer of that length for `request`, which was just sent. */
  async expire<T>(ms: number, request: Promise<T>): Promise<T> {
    const isSet = await Promise.race([
      this.clock.timerSet(ms).then(() => true),
      request.then(() => false),
    ]);
    if (isSet) await this.pass(ms);
    return request;
  }

  /** The state forgets the job, as when it is retired. */
  retire(job: string): void {
    this.master.loop.peek((state) => {
      const number = state.jobNumbers.get(job) ?? 0;
      state.jobs.delete(number);
      state.finished.delete(number);
      state.jobNumbers.delete(job, number);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.cutSockets();
    await this.api.close();
    this.master.sessions.stop();
    this.master.services.deposed();
    this.master.loop.stop();
    this.stopMaster();
    await this.master.relay.stop();
    await this.master.keptLogs.store[Symbol.asyncDispose]();
    if (Symbol.asyncDispose in this.master.history)
      await this.master.history[Symbol.asyncDispose]();
    await rm(this.folder, { recursive: true });
  }

  // ── a client ───────────────────────────────────────────────────────────────────────────

  call(method: string, path: string, asked: Asked = {}): Promise<Answered> {
    const { body, type, headers = {}, onPiece, signal } = asked;
    return new Promise((resolve, reject) => {
      const sent = httpRequest({
        port: this.port,
        host: "127.0.0.1",
        method,
        path,
        ...(signal && { signal }),
        headers: {
          ...("authorization" in headers ? {} : { authorization: `Bearer ${token}` }),
          ...(body === undefined ? {} : { "content-type": type ?? "application/json" }),
          ...(body === undefined ? {} : { "content-length": Buffer.byteLength(body) }),
          ...defined(headers),
        },
      });
      sent.on("error", reject);
      sent.on("response", (response) => {
        const pieces: Buffer[] = [];
        response.on("data", (piece: Buffer) => {
          pieces.push(piece);
          onPiece?.(piece);
        });
        response.on("error", reject);
        response.on("end", () => {
          const bytes = Buffer.concat(pieces);
          const isPacked = response.headers["content-encoding"] === "gzip";
          const text = (isPacked ? gunzipSync(bytes) : bytes).toString();
          const isJson = response.headers["content-type"]?.includes("json") ?? false;
          const json = isJson && !response.headers["content-type"]?.includes("nd");
          resolve({
            status: response.statusCode ?? 0,
            headers: response.headers,
            bytes,
            text,
            json: (json && text !== "" ? JSON.parse(text) : {}) as Answered["json"],
          });
        });
      });
      sent.end(body);
    });
  }

  get(path: string, asked: Asked = {}): Promise<Answered> {
    return this.call("GET", path, asked);
  }

  post(path: string, body?: unknown, asked: Asked = {}): Promise<Answered> {
    return this.call(
      "POST",
      path,
      body === undefined ? asked : { body: JSON.stringify(body), ...asked },
    );
  }

  /** Submits a command job with one task for each input. */
  async submit(inputs: readonly unknown[], more: object = {}, spec: object = {}): Promise<string> {
    const { status, json, text } = await this.post("/v1/jobs", {
      spec: { ...commandSpec, ...spec },
      inputs,
      ...more,
    });
    if (status !== 201) throw new Error(text);
    return json["id"] as string;
  }

  // ── a worker ───────────────────────────────────────────────────────────────────────────

  async register(
    id = "w1",
    amounts: Record<string, number> = { cpu: 4_000 },
    manifest?: Manifest,
    labels: WorkerInfo["labels"] = {},
  ): Promise<number> {
    const info = { ...workerInfo(id, amounts), labels };
    const request = { kind: "register", info, manifest, otherAnswers: false, started: [] } as const;
    return (await propose(this.master, request)).worker;
  }

  /** Reports ends of attempts as a worker would. */
  async report(worker: number, job: string, items: readonly Partial<OutcomeItem>[]): Promise<void> {
    const { loop } = this.master;
    const number = loop.peek((state) => state.jobNumbers.get(job) ?? 0);
    const block = encodeOutcomes(items.map(fullItem));
    const facts = items.flatMap(({ task = 0, attempt = 1, facts: own }) =>
      own ? { task, attempt, ...own } : [],
    );
    const n = (this.#reports.get(worker) ?? 0) + 1;
    this.#reports.set(worker, n);
    await propose(this.master, {
      kind: "report",
      worker,
      incarnation: "aaaaaaaaaaaaaaaa",
      n,
      blocks: [{ job: number, bytes: block, payloads: items[0]?.payloads, facts }],
      returned: [],
    });
  }

  /** Ends the tasks assigned to the worker until none are left. */
  async work(worker: number, job: string, answer: Answerer = echo): Promise<void> {
    for (;;) {
      const assigned = this.assigned(worker, job);
      if (assigned.length === 0) return;
      const items = assigned.map(({ task, attempt, input }) => {
        const { text, ...item } = answer(task, input);
        return { task, attempt, ...item, value: item.value ?? Buffer.from(text ?? input) };
      });
      await this.report(worker, job, items);
      await settled();
    }
  }

  assigned(worker: number, job: string): { task: number; attempt: number; input: string }[] {
    return this.master.loop.peek((state) => {
      const found = state.jobs.get(state.jobNumbers.get(job) ?? 0);
      if (!found) return [];
      return Array.from({ length: found.tasks.count }, (_, task) => task)
        .filter((task) => stateOf(found.tasks, task) === taskState.assigned)
        .filter((task) => found.tasks.run?.worker[task] === worker)
        .map((task) => {
          const line = inputsOf(found, task);
          const input = Buffer.from(line ?? [])
            .toString()
            .trimEnd();
          return { task, attempt: attemptOf(found.tasks, task), input };
        });
    });
  }
}

async function replayed(journal: MemoryJournal, clock: HandClock, isRebuild: boolean) {
  const empty = { state: createState(journal.journalId), hash: "0".repeat(64), disputedIndex: 0 };
  if (!isRebuild) return empty;
  const machine = new StateMachine(empty, clock, silentLog);
  const batches = await journal.readAfter(0, Infinity);
  for (const batch of batches) machine.fold(batch);
  return { ...empty, state: machine.state, hash: batches.at(-1)?.hash ?? empty.hash };
}

function stopParts(master: Master): void {
  for (const part of [
    master.leadership,
    master.tail,
    master.copies,
    master.absences,
    master.series,
  ])
    part.stop();
  master.peers.stop("the test is over");
  master.metrics.stop();
  master.planner.stop();
  master.pointInTime.stop();
  master.health.stop();
}

function logInto(logged: ApiWorld["logged"]): Log {
  return createLog({
    level: "warn",
    write: (line) => {
      const { level, msg, ...fields } = JSON.parse(line) as { level: string; msg: string };
      logged.push({ level, message: msg, fields });
    },
  });
}

function historyIn(
  folder: string,
  { journalId }: MemoryJournal,
  clock: HandClock,
): Promise<History> {
  const retain = { ms: limits.historyMs, bytes: limits.historyBytesMax };
  return openHistory({
    dir: join(folder, "history"),
    journalId,
    retain,
    clock,
    snapshots: async () => [],
  });
}

async function lead({ leadership, loop }: Master): Promise<void> {
  leadership.start();
  while (!loop.leads) await new Promise((resolve) => setImmediate(resolve));
}

function follow({ leadership, peers, tail }: Master): Promise<void> {
  leadership.stop();
  // As a live standby, it would make the leader's uploads wait for timers that no test advances.
  peers.followed = () => {};
  peers.stop("this master only follows");
  return new Promise((resolve) => tail.poll(resolve));
}

export function workerInfo(id: string, amounts: Record<string, number>): WorkerInfo {
  return {
    id,
    incarnation: "aaaaaaaaaaaaaaaa",
    version: "0.0.0",
    protocol: protocolVersion,
    hostname: "host",
    pid: 1,
    node: "v20",
    platform: "linux",
    address: "127.0.0.1:1",
    amounts,
    labels: {},
    pool: "default",
    namespace: "default",
    by: "token",
  };
}

/** Omits headers whose value is undefined. */
function defined(headers: OutgoingHttpHeaders): OutgoingHttpHeaders {
  return Object.fromEntries(Object.entries(headers).filter(([, value]) => value !== undefined));
}

export const commandSpec = { task: "echo", code: { kind: "command", argv: ["echo"] } };

const echo: Answerer = (_task, input) => ({ text: input });

export function fullItem(item: Partial<OutcomeItem>): OutcomeItem {
  const value = item.value ?? new Uint8Array(0);
  return { task: 0, attempt: 1, code: 0, micros: 1_500, logBytes: 0, ...item, value };
}

/** Waits a few turns for pending work in this process. */
export async function settled(turns = 6): Promise<void> {
  for (let i = 0; i < turns; i++) await new Promise((resolve) => setImmediate(resolve));
}

/** The master as the API sees it, with its view of the other masters taken from `others`. */
function withOthers(master: Master, others: Others): Master {
  const { loop, identity, logStore: store, log } = master;
  const leadership: Partial<Master["leadership"]> = {
    survivesStopped: () => true,
    stepDown(to, done) {
      others.stepsDown.push(to);
      done({ ok: true });
    },
    newsAgeMs: () => (loop.leads ? 0 : others.newsAgeMs),
    leaderElsewhere: () =>
      others.newsAgeMs <= limits.leaseMs && !others.isLeaderGone ? "http://127.0.0.1:2" : undefined,
  };
  return {
    ...master,
    // Only the methods that the API calls.
    leadership: leadership as Master["leadership"],
    peers: { live: (): readonly Standby[] => others.live } as Master["peers"],
    keptLogs: new KeptLogs({
      id: identity.id,
      store,
      token,
      dialer: master.dialer,
      clock: master.clock,
      others: () => others.addresses ?? [],
      log,
    }),
    startedWall: 1_700_000_000_000,
  };
}
