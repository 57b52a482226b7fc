/** The floor's master. One commit is in flight at a time, and what arrives meanwhile forms the next. */
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { Worker } from "node:worker_threads";
import { WebSocketServer, type WebSocket } from "ws";
import { serveParent } from "../../lib/program.ts";
import { parseFrame, workerPath, type Job, type Outcome } from "./wire.ts";

/** As in Skein, an outcome waits this long for the commit of a new job. */
const outcomeDelayMs = 50;

let journal: Worker;
let worker: WebSocket | undefined;
let enqueues: { readonly job: Job; readonly caller: WebSocket }[] = [];
let outcomes: Outcome[] = [];
let onCommitted: (() => void) | undefined;
let delayed: NodeJS.Timeout | undefined;
const stored = { jobs: 0, sum: 0 };

function commit(): void {
  if (onCommitted) return;
  const [accepted, ended] = [enqueues, outcomes];
  [enqueues, outcomes] = [[], []];
  const jobs = accepted.map(({ job }) => job);
  journal.postMessage(JSON.stringify({ jobs, ended }));
  clearTimeout(delayed);
  delayed = undefined;
  onCommitted = () => {
    onCommitted = undefined;
    for (const { job, caller } of accepted) caller.send(JSON.stringify(job.id));
    if (jobs.length > 0) worker?.send(JSON.stringify(jobs));
    stored.jobs += ended.length;
    for (const { result } of ended) stored.sum += result;
    if (enqueues.length > 0) commit();
    else if (outcomes.length > 0) commitSoon();
  };
}

function commitSoon(): void {
  delayed ??= setTimeout(() => {
    delayed = undefined;
    commit();
  }, outcomeDelayMs);
}

function serveWorker(socket: WebSocket): void {
  worker = socket.on("message", (frame) => {
    outcomes.push(parseFrame<Outcome>(frame));
    commitSoon();
  });
}

function serveCaller(caller: WebSocket): void {
  caller.on("message", (frame) => {
    enqueues.push({ job: parseFrame<Job>(frame), caller });
    commit();
  });
}

const methods = {
  /** Returns the master's URL. */
  async start(threadFile: string, database: string): Promise<string> {
    journal = new Worker(threadFile, { name: "journal", workerData: database });
    journal.on("message", () => onCommitted?.());
    const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
    server.on("connection", (socket, { url }) =>
      url === workerPath ? serveWorker(socket) : serveCaller(socket),
    );
    await once(server, "listening");
    return `ws://127.0.0.1:${(server.address() as AddressInfo).port}`; // It listens on a port.
  },

  /** The number of committed outcomes, and the sum of their results. */
  stored: () => stored,
};
export type FloorMaster = typeof methods;

serveParent(methods);
