// A real master with its API on the virtual network. Its journal and archive are in memory, and it has no disk.

import { randomBytes } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { featureLevels } from "../../src/core/masters/feature-level.ts";
import { MemorySpill } from "../../src/core/packing/spill.ts";
import { decodeState, encodeState } from "../../src/core/snapshot.ts";
import type { Journal } from "../../src/journal/journal.ts";
import { systemClock } from "../../src/lib/clock.ts";
import { createLog } from "../../src/lib/log.ts";
import { Dialer } from "../../src/lib/tls/dialer.ts";
import { serveUpgrades } from "../../src/master/access/sockets/upgrades.ts";
import { createApi } from "../../src/master/api/api.ts";
import { socketsOf } from "../../src/master/api/serve.ts";
import { onceEngineAnswers } from "../../src/master/deciding/recovery/engine-wait.ts";
import { loadState } from "../../src/master/deciding/recovery/load-state.ts";
import { MemoryArchive } from "../../src/master/storage/archive/memory-archive.fixture.ts";
import type { Master, Stores } from "../../src/master/wiring/parts.ts";
import { startParts, wire } from "../../src/master/wiring/wiring.ts";
import { limits } from "../../src/protocol/limits.ts";
import type { Report } from "./report.ts";
import { VirtualServer } from "./virtual-network.ts";

export const token = "secret-token-of-this-test";

export interface MasterPlan {
  readonly id: string;
  readonly journal: Journal;
  /** 0 selects a new port. */
  readonly port: number;
  /** Each error that the master logs is a fault. */
  readonly report: Report;
}

export interface RunningMaster {
  readonly server: VirtualServer;
  readonly parts: Master;
  readonly port: number;
  readonly url: string;
  kill(): void;
}

export async function startMaster(plan: MasterPlan): Promise<RunningMaster> {
  const parts = await wireMaster(plan);
  // A journal's database serves only the announcements of standbys here, and those are wired by now.
  for (const owner of [parts, plan.journal]) Object.assign(owner, { database: undefined });
  // These measure the real machine, and no job depends on them.
  for (const part of [parts.metrics, parts.series, parts.relay]) void part.stop();
  parts.health.disk.poll = () => {};
  const api = createApi(parts);
  serveUpgrades({ ...api, paths: socketsOf(parts, api) });
  const server = new VirtualServer((socket) => api.server.emit("connection", socket));
  const { port } = server.listen(plan.port).address();
  const url = `http://127.0.0.1:${port}`;
  parts.identity.addresses.push(url);
  startParts(parts);
  const kill = () => {
    const { loop, leadership, tail, sessions, planner, copies, absences } = parts;
    server.close();
    for (const part of [loop, leadership, tail, sessions, planner, copies, absences]) part.stop();
    parts.health.stop();
    parts.peers.stop("killed");
    void parts.presence?.stop();
    void api.close();
  };
  return { server, parts, port, url, kill };
}

function wireMaster({ id, journal, report }: MasterPlan): Promise<Master> {
  const stores = storesOn(journal);
  const incarnation = randomBytes(8).toString("hex");
  const log = createLog({ level: "error", write: (line) => report.fault("internal error", line) });
  return wire({
    clock: systemClock,
    identity: { id, incarnation, addresses: [], levels: featureLevels },
    token,
    dialer: new Dialer(),
    journalUrl: "memory:",
    version: "0.0.0",
    settings: { strictQueues: false, allowedHosts: ["127.0.0.1"] },
    dir: join(tmpdir(), `skein-unused-${incarnation}`),
    stores,
    usage: { usage: { journalBytes: 0, share: 0 }, dispatchMax: () => 20_000 },
    log,
    others: () => [],
    async loadState() {
      const wanted = { ...stores, log, incarnation, snapshot: async () => undefined };
      const loaded = await onceEngineAnswers(() => loadState(wanted), { log });
      // A restart then loses whatever either a replay or a snapshot would lose.
      // A spill without room for objects packs every job that waits, however briefly.
      const spill = new MemorySpill(0);
      return { ...loaded, state: decodeState(encodeState(loaded.state), { spill }) };
    },
    halt: (error) => log.error("halted", { error }),
  });
}

function storesOn(journal: Journal): Stores {
  const stores = {
    journal,
    archive: new MemoryArchive(),
    archiveBytesMax: limits.archiveBytesMax,
    retentionClock: { wall: Date.now, latest: Date.now },
    payloads: { has: () => false, hashes: () => [], async delete() {} },
    logStore: { waitingBytes: 0, add: async () => ({ pieces: 0 }) },
    history: { add() {}, begins() {} },
    snapshots: { serve() {}, appended() {}, standbysMoved() {}, newest: 0 },
    objects: {},
  };
  // All values are small, and nothing reads logs or the past, so no other member is used.
  return stores as never;
}
