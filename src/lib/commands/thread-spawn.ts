// Starts a command with Node's `spawn`, and still learns how it has ended. This is for systems that lack `posix_spawn`.
//
// Only the event loop that has started a child reaps it. So a helper thread starts the command and then blocks. The
// exited command remains a zombie, and this thread reads its status from /proc before it unblocks the helper thread.

import { Worker } from "node:worker_threads";
import { statFields } from "../proc.ts";
import { exitOf, type Launch, type OnExit } from "./launch.ts";

/** The pid is -1 after a failed start. */
const cell = { pid: 0, mayReap: 1 };
/** Indexes of `statFields`. */
const field = { state: 0, threads: 17, status: 49 };
const startMs = 30_000;

const threadSource = `
  const { spawn } = require("node:child_process");
  const { parentPort } = require("node:worker_threads");
  parentPort.on("message", ({ launch: { program, args, ...options }, cells }) => {
    let pid;
    try {
      const child = spawn(program, args, options).on("error", () => {});
      pid = child.on("exit", (...exit) => parentPort.postMessage(exit)).pid;
    } catch {}
    Atomics.store(cells, ${cell.pid}, pid ?? -1);
    Atomics.notify(cells, ${cell.pid});
    if (pid) Atomics.wait(cells, ${cell.mayReap}, 0);
  });`;

const idleThreads: Worker[] = [];
/** One for each command that its thread may not reap yet. */
const polls = new Set<() => void>();
let isListening = false;

export function threadSpawn(launch: Launch, onExit: OnExit): number | undefined {
  const thread =
    idleThreads.pop() ?? new Worker(threadSource, { eval: true, execArgv: [], env: {} });
  const cells = new Int32Array(new SharedArrayBuffer(8));
  let status = 0;
  const poll = () => {
    const fields = statFields(Atomics.load(cells, cell.pid));
    // A process is also a zombie while only its first thread has exited.
    if (fields && (fields[field.state] !== "Z" || Number(fields[field.threads]) > 1)) return;
    status = Number(fields?.[field.status] ?? 0);
    polls.delete(poll);
    Atomics.store(cells, cell.mayReap, 1);
    Atomics.notify(cells, cell.mayReap);
  };
  const rest = () => {
    thread.unref();
    idleThreads.push(thread);
  };
  if (!isListening) process.on("SIGCHLD", () => polls.forEach((one) => one()));
  isListening = true;
  thread.postMessage({ launch, cells });
  if (Atomics.wait(cells, cell.pid, 0, startMs) === "timed-out") {
    void thread.terminate();
    throw Object.assign(new Error("no thread has started the command in time"), { code: "EAGAIN" });
  }
  const pid = Atomics.load(cells, cell.pid);
  if (pid < 0) {
    rest();
    return undefined;
  }
  polls.add(poll);
  thread.ref();
  thread.once("message", (reported: Parameters<OnExit>) => {
    rest();
    // Linux shows the status 0 for a program that has changed its user.
    onExit(...(status === 0 ? reported : exitOf(status)));
  });
  return pid;
}
