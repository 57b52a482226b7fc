// The watchdog thread of a slot. It never runs user code, so a task cannot delay it.
//
// - When the pipe on fd 4 closes, the worker is gone. The thread then kills the process groups of the slot
//   and the running command (W7).
// - It reports an attempt that has been running for a while, which starts the attempt's timeouts.
// - It sends rows that the main thread could not send because a task is blocking it (rows.ts).
// - It returns the attempts that are queued behind such a task.
// - It samples the memory of an attempt that has been running for a while, and reports its use of the CPU.
//
// The main thread updates cells in shared memory, which costs almost nothing per task. This thread polls them
// every 10 ms and sleeps after half a second without work. In a shared slot, its only work is unsent rows.

import { Socket } from "node:net";
import { parentPort, workerData } from "node:worker_threads";
import { encodeSlotFrame, SlotFrameReader } from "./common/frames.ts";
import { killSlot } from "./common/kill-slot.ts";
import { CpuWatch, readCpu } from "./child/cpu-watch.ts";
import { PeakSampler } from "./child/use-meter.ts";
import { cell, cellBytes, claim, phase as phases, RowWatch } from "./common/rows.ts";
import type { FromSlot, SlotWithdraw } from "./common/wire.ts";

const { shared, fd, isShared } = workerData as {
  shared: SharedArrayBuffer;
  fd: number;
  isShared: boolean;
};

const pollMs = 10;
/** A shared slot leaves rows unsent only in bursts, so there is no next one to stay awake for. */
const idlePollsMax = isShared ? 1 : 50;

const cells = new Int32Array(shared, 0, cellBytes / 4);
const rows = new RowWatch(shared);
const socket = new Socket({ fd, readable: true, writable: true });
const reader = new SlotFrameReader();
const peaks = new PeakSampler(cells);

let timer: NodeJS.Timeout | undefined;
let idlePolls = 0;
let seenSeq = 0;
let seenAt = 0;
let firstSeenAt = 0;
let saidSeq = 0;
let cpu: CpuWatch | undefined;

socket.on("error", () => killSlot(cells));
socket.on("close", () => killSlot(cells));
socket.on("data", (chunk: Buffer) => {
  // The worker sends nothing else on this pipe.
  for (const message of reader.push(chunk)) withdraw(message as SlotWithdraw);
});
parentPort?.on("message", () => {
  // The thread may have noticed the work just before it fell asleep, and still be polling.
  clearTimeout(timer);
  idlePolls = 0;
  poll();
});

function withdraw({ seq }: SlotWithdraw): void {
  const count = claim(cells, seq);
  send({ kind: "dropped", seqs: Array.from({ length: count }, (_, i) => seq - count + 1 + i) });
}

function poll(): void {
  idlePolls = hasWork() ? 0 : idlePolls + 1;
  if (idlePolls > idlePollsMax && fallAsleep()) return;
  checkAttempt(Atomics.load(cells, cell.seq));
  const bytes = rows.stuck();
  if (bytes) send({ kind: "rows", bytes });
  timer = setTimeout(poll, pollMs);
}

function hasWork(): boolean {
  return Atomics.load(cells, cell.seq) !== 0 || Atomics.load(cells, cell.pending) !== 0;
}

/** Returns false if work has just arrived. Both threads store before they load, so no wakeup is lost. */
function fallAsleep(): boolean {
  Atomics.store(cells, cell.awake, 0);
  if (!hasWork()) return true;
  Atomics.store(cells, cell.awake, 1);
  return false;
}

function checkAttempt(seq: number): void {
  const now = performance.now();
  if (seq !== seenSeq) {
    seenSeq = seq;
    seenAt = firstSeenAt = now;
    cpu = undefined;
    return;
  }
  if (seq !== 0) measure(seq, now - firstSeenAt);
  // Each phase (load, setup, run) gets its own notice.
  const phase = Atomics.load(cells, cell.phase);
  const said = seq * 4 + phase;
  if (seq === 0 || said === saidSeq) return;
  if (Math.floor(saidSeq / 4) === seq) seenAt = now;
  saidSeq = said;
  send({ kind: "running", seq, phase, forMs: now - seenAt });
}

function measure(seq: number, ageMs: number): void {
  peaks.poll(seq, ageMs);
  if (!isShared && (cpu ??= new CpuWatch()).poll(ageMs, readOwnCpu))
    send({ kind: "computing", seq });
}

function readOwnCpu() {
  const runsFunctions = Atomics.load(cells, cell.measured) !== 0;
  return readCpu(peaks.marked, runsFunctions || Atomics.load(cells, cell.phase) === phases.files);
}

function send(message: FromSlot): void {
  if (socket.writable) socket.write(encodeSlotFrame([message]));
}
