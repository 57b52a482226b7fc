// What the real handlers of the API get in a simulated master: its loop, and its archive behind a slow thread.

import type { FastifyRequest } from "fastify";
import type { IncomingMessage } from "node:http";
import type { Request } from "../../../src/core/machine.ts";
import { ownBearer, setBearer } from "../../../src/master/access/bearer.ts";
import type { ApiContext } from "../../../src/master/api/http/handler.ts";
import { IdLocks } from "../../../src/master/api/http/id-locks.ts";
import { MemoryClaim } from "../../../src/master/api/http/request-memory.ts";
import { Receipts } from "../../../src/master/api/resends/receipts.ts";
import type { Archive } from "../../../src/master/storage/archive/archive.ts";
import type { CallerRef } from "../../../src/protocol/apps/caller-id.ts";
import { userAgent } from "../../../src/protocol/headers/own-headers.ts";
import { SkeinError } from "../../../src/protocol/errors.ts";
import { exempt } from "../../exemptions.ts";
import type { Taker } from "../api.ts";
import type { MasterLife } from "../master-life.ts";
import type { SimApps } from "../world.ts";

/** One request inside a master. */
export interface Serving {
  readonly context: ApiContext;
  /** The journal's last index when the master took it. */
  readonly since: number;
  /** What its handler has asked the core to decide. */
  readonly asked: readonly Request[];
}

const locks = new WeakMap<MasterLife, IdLocks>();
/** Simulated requests are too small to be counted. */
const memory = {
  budget: { bodyBytesMax: 0, parsedBytesMax: 2 ** 27 },
  bodyBytes: 0,
  parsedBytes: 0,
};

export function serve(apps: SimApps, taker: Taker): Serving {
  const { life, leadership, repair, watch, hub } = taker;
  const idLocks = locks.get(life) ?? new IdLocks();
  locks.set(life, idLocks);
  const asked: Request[] = [];
  const master = {
    loop: loopOf(apps, taker, asked),
    archive: archiveOf(apps, life),
    identity: life.identity,
    leadership,
    repair,
    hub,
    settings: { strictQueues: false },
    journal: { failure: undefined, batchBytesMax: Infinity },
    blobs: { isBlob: () => false },
    usage: () => ({ share: 0 }),
    memory: { isCongested: () => false, masters: () => [] },
    health: { progress: { noteProgress: ignore } },
    metrics: { enqueued: ignore, published: ignore, lookedUpIds: ignore },
    clock: life.process.clock,
  };
  const poisoned = { check: ignore, note: ignore };
  // The journal is asked without a delay here. The seeds with readers run the real gate.
  const ready = async () => {
    const isLast = taker.loop.peek(({ term }) => term) === apps.world.store.head.term;
    if (!isLast || !taker.loop.leads)
      throw new SkeinError("not_leading", "This master does not lead.");
  };
  const { clock } = life.process;
  // Every try meets a leader without receipts, which is the harder case.
  const receipts = new Receipts(clock);
  const parts = { master, clock, watch, idLocks, receipts, poisoned, memory, reads: { ready } };
  // A handler that reaches for another part throws, which fails the seed.
  return { context: parts as unknown as ApiContext, since: apps.world.store.head.index, asked };
}

function loopOf({ world }: SimApps, { loop, life }: Taker, asked: Request[]) {
  return {
    request(request: Request, bytes: number, done: () => void) {
      asked.push(request);
      // The handlers draw the ids of jobs from the system, which no seed repeats.
      const withId = <One extends object>(one: One) => ({ ...one, id: world.random.ids.hex(16) });
      let own = request.kind === "submit" ? withId(request) : request;
      if (own.kind === "publish") own = { ...own, enqueues: own.enqueues.map(withId) };
      if (life.process.alive) loop.request(own, bytes, done);
    },
    read: loop.read.bind(loop),
    readDecided: loop.readDecided.bind(loop),
    peek: loop.peek.bind(loop),
    get leads() {
      return loop.leads;
    },
    get rebuilding() {
      return loop.rebuilding;
    },
    get durableIndex() {
      return loop.durableIndex;
    },
    get inboxBytes() {
      return loop.inboxBytes;
    },
  };
}

/** A read sees all that was added before it was requested, and perhaps more. Some take longer than an election. */
function archiveOf(apps: SimApps, { master, process }: MasterLife) {
  const { random, world, counts } = apps;
  const now = () => master.disk.archive.readable();
  const read = <T>(ask: (archive: Archive) => Promise<T>): Promise<T> => {
    apps.hasReadGap ||= exempt("archive gap", master.disk.archive.lacks);
    const early = random.chance(0.7) ? ask(now()) : undefined;
    const ms = random.float() * (!world.calm && random.chance(0.15) ? 4_000 : 5);
    return new Promise((resolve) => {
      process.later(ms, "archive answers", () => resolve(early ?? ask(now())));
    });
  };
  const reads: Partial<Archive> = {
    job: (ref) => read((archive) => archive.job(ref)),
    jobs: (query) => read((archive) => archive.jobs(query)),
    jobHead: (ref) => read((archive) => archive.jobHead(ref)),
    jobHeads: (query) => read((archive) => archive.jobHeads(query)),
    mayBeLinked: (job, id) => read((archive) => archive.mayBeLinked(job, id)),
    sharesCallerId: (job, caller) => read((archive) => archive.sharesCallerId(job, caller)),
    isPlainFailure: (job) => read((archive) => archive.isPlainFailure(job)),
    plainFailure: (job) => read((archive) => archive.plainFailure(job)),
    jobRows: (jobs) => read((archive) => archive.jobRows(jobs)),
    tenantJobs: (query) => read((archive) => archive.tenantJobs(query)),
    task: (job, task) => read((archive) => archive.task(job, task)),
    steps: (job, task, after) => read((archive) => archive.steps(job, task, after)),
    steppedTasks: (job) => read((archive) => archive.steppedTasks(job)),
    endedTasks: (job, query) => read((archive) => archive.endedTasks(job, query)),
    endedInOrder: (job, query) => read((archive) => archive.endedInOrder(job, query)),
    results: (job, query) => read((archive) => archive.results(job, query)),
    inputs: (job, first, count) => read((archive) => archive.inputs(job, first, count)),
    timelineAfter: (after, limit) => now().timelineAfter(after, limit),
    async callerJobs(callers) {
      const rows = await read((archive) => archive.callerJobs(callers));
      if (!world.calm && random.chance(0.03)) throw new Error("the archive cannot answer");
      if (rows.some(Boolean)) counts.archivedIds++;
      return rows;
    },
    // The filter errs in one direction only.
    mayHave: (caller) => random.chance(0.3) || isInArchive(caller),
    lacks: now().lacks,
    get added() {
      return now().added;
    },
  };
  function isInArchive({ task, id }: CallerRef): boolean {
    apps.hasReadGap ||= exempt("archive gap", master.disk.archive.lacks);
    for (const event of master.disk.archive.events()) {
      const caller = event.kind === "job" ? event.facts.caller : undefined;
      if (caller?.task === task && caller.id === id) return true;
    }
    return false;
  }
  return reads;
}

/** The parts of a call that every route has. */
export function callOf(method: string, key?: string) {
  // It only carries the bearer.
  const raw = {} as IncomingMessage;
  setBearer(raw, ownBearer);
  // These are all that the handlers read of a request.
  const headers = { "idempotency-key": key, "user-agent": userAgent };
  const request = { method, raw, headers } as unknown as FastifyRequest;
  // No handler here answers by itself.
  const reply = {} as never;
  const claim = new MemoryClaim(memory);
  return { bearer: ownBearer, request, reply, query: undefined, bytes: new Uint8Array(0), claim };
}

function ignore(): void {}
