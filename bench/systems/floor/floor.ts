/**
 * The floor: a minimal queue in Node that has Skein's hops and its synced commit, and nothing else.
 *
 *     caller ──WebSocket──▶ master ──▶ journal thread (SQLite)
 *                             └──WebSocket──▶ agent thread ──▶ the application's main thread
 *
 * It checks no token or id, has no limits or retries, and never reads its journal. It runs only ordinary jobs.
 */
import { once } from "node:events";
import { join } from "node:path";
import { WebSocket } from "ws";
import { runnableFile } from "../../../src/lib/thread.ts";
import * as app from "../../lib/application.ts";
import { makeTemporaryDirectory } from "../../lib/cleanup.ts";
import { startProgram } from "../../lib/program.ts";
import { masterEnv } from "../master-env.ts";
import type { Caller, Servers, Setup } from "../system.ts";
import type { FloorHost } from "./host-program.ts";
import type { FloorMaster } from "./master-program.ts";
import { parseFrame, type Job } from "./wire.ts";

export async function startFloor(open: AsyncDisposableStack, { env }: Setup): Promise<Servers> {
  // Bundled programs need no thread for tsx, which would count toward their memory.
  const fileOf = (path: string) => runnableFile(new URL(path, import.meta.url));
  const database = join(makeTemporaryDirectory("floor"), "journal.db");
  const master = open.use(
    startProgram<FloorMaster>(fileOf("./master-program.ts"), { ...masterEnv, ...env }),
  );
  const url = await master.call("start", fileOf("./journal-thread.ts"), database);
  const host = open.use(startProgram<FloorHost>(fileOf("./host-program.ts"), env));
  await host.call("start", fileOf("./agent-thread.ts"), url);
  return {
    address: url,
    pids: () => [master.pid, host.pid],
    missing: async (sent) => sent - (await master.call("stored")).jobs,
    async check(sent) {
      const { sum } = await master.call("stored");
      if (sum !== (sent * (sent - 1)) / 2) throw new Error("the floor stored wrong results");
    },
  };
}

export async function openFloorCaller(url: string): Promise<Caller> {
  const master = new WebSocket(url);
  const waiting = new Map<string, (id: string) => void>();
  master.on("message", (frame) => {
    const id = parseFrame<string>(frame);
    waiting.get(id)?.(id);
    waiting.delete(id);
  });
  await once(master, "open");
  return {
    send(n) {
      const job: Job = { id: app.keyOf(n), task: app.pick(app.names, n), input: app.inputOf(n) };
      master.send(JSON.stringify(job));
      return new Promise((resolve) => waiting.set(job.id, resolve));
    },
  };
}
