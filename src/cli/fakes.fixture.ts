// A fake process and a fake master for tests.

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { version } from "../lib/version.ts";
import { errorKinds, isErrorCode, type ErrorCode } from "../protocol/errors.ts";
import type { PhaseCounts } from "../protocol/model.ts";
import type { JobView, TaskView, WorkerView } from "../protocol/views.ts";
import type { DoctorIo } from "./doctor/examine.ts";
import { healthyMachine } from "./doctor/machine.fixture.ts";
import type { MachineProbe } from "./doctor/machine.ts";
import type { Sink } from "./process/io.ts";
import { runCli } from "./program.ts";

export const noon = "2026-11-20T12:00:00.000Z";

export interface FakeOptions {
  readonly env?: Readonly<Record<string, string>>;
  /** Makes both streams terminals of this width. */
  readonly columns?: number;
  readonly stdin?: string;
  readonly machine?: MachineProbe;
}

export interface Piece {
  readonly stream: "stdout" | "stderr";
  readonly text: string;
}

export interface FakeIo extends DoctorIo {
  readonly text: { stdout: string; stderr: string };
  /** All writes, in order. */
  readonly pieces: readonly Piece[];
  interrupt(): void;
  press(key: string): void;
}

export function fakeIo(options: FakeOptions = {}): FakeIo {
  const { env = {}, columns, stdin = "", machine = healthyMachine } = options;
  const text = { stdout: "", stderr: "" };
  const pieces: Piece[] = [];
  const listeners = new Set<() => void>();
  const keyListeners = new Set<(key: string) => void>();
  const decoders = { stdout: new TextDecoder(), stderr: new TextDecoder() };
  const sink = (name: "stdout" | "stderr"): Sink => ({
    isTTY: columns !== undefined,
    columns,
    write: (data) => {
      const written =
        typeof data === "string" ? data : decoders[name].decode(data, { stream: true });
      text[name] += written;
      pieces.push({ stream: name, text: written });
      return true;
    },
    drained: async () => {},
  });
  return {
    env,
    machine,
    stdin: {
      isTTY: stdin === "" && columns !== undefined,
      async *[Symbol.asyncIterator]() {
        if (stdin !== "") yield stdin;
      },
    },
    stdout: sink("stdout"),
    stderr: sink("stderr"),
    now: () => Date.parse(noon),
    signal: new AbortController().signal,
    onInterrupt: (listener) => {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
    onTerminate: () => () => {},
    onKey: (listener) => {
      keyListeners.add(listener);
      return () => void keyListeners.delete(listener);
    },
    text,
    pieces,
    interrupt: () => listeners.forEach((listener) => listener()),
    press: (key) => keyListeners.forEach((listener) => listener(key)),
  };
}

export interface FakeRequest {
  /** "GET /v1/jobs". */
  readonly route: string;
  readonly query: URLSearchParams;
  readonly body: string;
  readonly token: string;
}

/** A response as JSON, text or bytes, or an error code. */
type FakeAnswer = object | string | Uint8Array;
export type FakeRoutes = Readonly<Record<string, (request: FakeRequest) => FakeAnswer>>;

export interface FakeCluster extends AsyncDisposable {
  readonly url: string;
  readonly requests: FakeRequest[];
  /** Runs a command line against it. */
  run(args: string, options?: FakeOptions): Promise<Ran>;
}

export interface Ran {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export function problem(code: ErrorCode, detail: string): object {
  return { type: `urn:skein:error:${code}`, code, detail, hint: errorKinds[code].hint };
}

export async function fakeCluster(routes: FakeRoutes): Promise<FakeCluster> {
  const requests: FakeRequest[] = [];
  const server = createServer((incoming, response) => {
    const chunks: Buffer[] = [];
    incoming.on("data", (chunk: Buffer) => chunks.push(chunk));
    incoming.on("end", () => {
      const url = new URL(incoming.url ?? "/", "http://fake");
      const request = {
        route: `${incoming.method} ${url.pathname}`,
        query: url.searchParams,
        body: Buffer.concat(chunks).toString(),
        token: incoming.headers.authorization ?? "",
      };
      requests.push(request);
      response.setHeader("skein-index", "0");
      const unknown = () => problem("not_found", `There is no ${request.route} here.`);
      const answer = (routes[request.route] ?? unknown)(request);
      if (typeof answer === "string" || answer instanceof Uint8Array) return response.end(answer);
      const code = "code" in answer ? String(answer.code) : "";
      const status = isErrorCode(code) ? errorKinds[code].status : 200;
      const date = new Date(noon).toUTCString();
      response.writeHead(status, { "content-type": "application/json", date });
      response.end(JSON.stringify(answer));
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    url,
    requests,
    run: (args, options = {}) => {
      const env = { SKEIN_URL: url, SKEIN_TOKEN: "secret", ...options.env };
      return run(args, { ...options, env });
    },
    [Symbol.asyncDispose]: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

export async function run(args: string, options: FakeOptions = {}): Promise<Ran> {
  const io = fakeIo(options);
  const code = await runCli(wordsOf(args), io);
  return { code, ...io.text };
}

/** Splits a command line at spaces, except inside 'quotes'. */
export function wordsOf(line: string): string[] {
  return [...line.matchAll(/'([^']*)'|(\S+)/g)].map((word) => word[1] ?? word[2] ?? "");
}

export function fakeJob(more: Partial<JobView> = {}): JobView {
  return {
    id: "4f2a91c0d1e2f3a4",
    number: 7,
    state: "succeeded",
    reason: null,
    task: "square",
    kind: "function",
    queue: "default",
    priority: 0,
    labels: {},
    namespace: "default",
    by: "token",
    parent: null,
    retryOf: null,
    after: [],
    tasks: 1_000,
    open: false,
    counts: counts({ succeeded: 1_000 }),
    attempts: 1_000,
    attemptsLost: 0,
    runMs: 5_230,
    created: "2026-11-20T11:57:50.000Z",
    started: "2026-11-20T11:57:51.000Z",
    ended: "2026-11-20T11:57:53.500Z",
    retired: false,
    ...more,
  };
}

export function counts(more: Partial<JobView["counts"]>): JobView["counts"] {
  const none = { waiting: 0, ready: 0, backoff: 0, assigned: 0 };
  return { ...none, succeeded: 0, failed: 0, cancelled: 0, ...more };
}

/** The unfinished jobs and tasks by their phase. By default, each job has one task. */
export function work(jobs: Partial<PhaseCounts>, tasks = jobs) {
  // oxfmt-ignore
  const none = { ready: 0, running: 0, delayed: 0, retrying: 0, suspended: 0, held: 0, parked: 0, blocked: 0, open: 0 };
  return { jobs: { ...none, ...jobs }, tasks: { ...none, ...tasks } };
}

export function fakeTask(more: Partial<TaskView> = {}): TaskView {
  return {
    job: "4f2a91c0d1e2f3a4",
    task: 17,
    name: "square",
    state: "failed",
    reason: "error",
    attempt: 2,
    worker: null,
    runMs: null,
    fence: null,
    progress: null,
    ...more,
  };
}

export function fakeWorker(more: Partial<WorkerView> = {}): WorkerView {
  return {
    id: "laptop",
    number: 1,
    incarnation: "0123456789abcdef",
    state: "active",
    hostname: "laptop",
    pid: 4711,
    version,
    node: "v20.20.2",
    address: "127.0.0.1:40001",
    pool: "default",
    labels: { rack: "a" },
    amounts: { cpu: 8_000, memory: 12_288_000, license: 2_000 },
    used: { cpu: 2_500, memory: 1_024_000 },
    assigned: 3,
    ahead: 1,
    running: 2,
    connected: true,
    lastHour: { ended: 120, failed: 1 },
    fault: null,
    ...more,
  };
}

export function page<Item>(items: readonly Item[], total = items.length): object {
  return { items, total, nextCursor: null };
}
