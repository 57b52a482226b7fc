// The life of a replica's slot, seen from the worker: start it, watch its health, stop it, and clean up. The
// other end of the pipe is replica-main.ts.
//
// - The slot runs one attempt, which ends with the process. So its outcome comes when no process is left.
// - The first end reason wins. Whatever a stopping program reports afterwards appears only in its log.
// - A module can write to the pipe, and masters reject a worker that sends an invalid message. So every message is
//   validated here.

import { asError } from "../../lib/as-error.ts";
import type { CancelTimer } from "../../lib/clock.ts";
import { namePattern } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { endReason, endReasons, type Serves, type TaskError } from "../../protocol/model.ts";
import { replicaId } from "../../protocol/services/calls.ts";
import { portAddress } from "../../protocol/services/replica-address.ts";
import type { LeasingJob, Serving, Slot, SlotAttempt, SlotHandlers } from "../slots/executor.ts";
import type { SentAttempt } from "../slots/parent/attempt-queue.ts";
import { recordDevices, vacate } from "../slots/parent/device-records.ts";
import { exitText } from "../slots/parent/exit-cause.ts";
import { FileAnswers } from "../slots/parent/file-answers.ts";
import { errorItem } from "../slots/parent/outcome-items.ts";
import { memoryLimitMiB, type WatchedSlot } from "../slots/parent/memory-watch.ts";
import type { ChildExit } from "../slots/parent/slot-child.ts";
import type { SlotSupport } from "../slots/parent/slot-support.ts";
import { OutputTail } from "../slots/common/command-output.ts";
import { deviceVariables } from "../slots/common/device-variables.ts";
import { killGroup, listPids, processesOf, treeOf } from "../slots/common/process-tree.ts";
import type { ReplicaAddresses } from "./addresses.ts";
import { type Check, type Fault, pathCheck, portCheck } from "./checks.ts";
import { endOfExit, type ReplicaEnd, type StartView, whyNotReady, withLastOutput } from "./ends.ts";
import { nodeEnvironment, replicaEnvironment } from "./environment.ts";
import { HealthWatch } from "./health-watch.ts";
import type { ReplicaPorts } from "./ports.ts";
import { cpuMsOf } from "../slots/common/process-use.ts";
import { exposedBy, listenersOf } from "./processes.ts";
import { ReplicaProcess } from "./replica-process.ts";
import type { FromReplica } from "./wire.ts";
import type { SpareProcess } from "./spare-process.ts";

export interface ReplicaSupport extends SlotSupport {
  readonly ports: ReplicaPorts;
  readonly addresses: ReplicaAddresses;
  readonly spare: SpareProcess;
}

type ReplicaJob = LeasingJob & { readonly serves: Serves };

const outputBytes = 16 * 1_024;
/** `systemctl stop` signals a worker and its slots one by one, so the worker's signal may come later. */
const signalMs = 500;
/** The most measurements between two searches for ports. */
const portSearchEvery = 8;

export class ReplicaSlot implements Slot {
  readonly id: number;
  readonly #job: ReplicaJob;
  readonly #handlers: SlotHandlers;
  readonly #support: ReplicaSupport;
  readonly #process: ReplicaProcess;
  readonly #child: ReplicaProcess["child"];
  readonly #files: FileAnswers;
  readonly #output = new OutputTail(outputBytes);
  readonly #memory: WatchedSlot;
  #entry: SentAttempt | undefined;
  #beganAt = 0;
  #step: StartView["step"] = "code";
  #port = 0;
  #socket = "";
  /** The process group of a command, as the worker numbers it. */
  #group = 0;
  #watch: HealthWatch | undefined;
  /** The state last reported to the agent. It is undefined until the replica is ready. */
  #serving: Serving | undefined;
  #measurements = 0;
  /** The state reported to the agent if the replica exposes a port before it is ready. */
  #starting: Serving | undefined;
  /** These processes are older than the replica. */
  readonly #earlierPids = new Set(listPids());
  #onPong: (() => void) | undefined;
  #measured: { readonly at: number; readonly cpuMs: number } | undefined;
  #end: ReplicaEnd | undefined;
  /** The first of these timers to fire kills the replica. */
  readonly #killTimers: CancelTimer[] = [];
  #isGone = false;

  // ── 1. start ───────────────────────────────────────────────────────────────────────────

  constructor(job: ReplicaJob, id: number, handlers: SlotHandlers, support: ReplicaSupport) {
    this.id = id;
    this.#job = job;
    this.#handlers = handlers;
    this.#support = support;
    this.#memory = this.#memoryWatch(memoryLimitMiB(job), job.serves.limitsMemory);
    const settings = { heapMiB: this.#heapMiB, env: nodeEnvironment(job) };
    const spare = this.#isModule ? support.spare.take(settings) : undefined;
    this.#process = spare ?? new ReplicaProcess(id, settings, support);
    this.#child = this.#process.child;
    this.#files = new FileAnswers(this.#process.folder, support, {
      send: (answer) => this.#child.send(answer),
      // Once the replica is serving, an unavailable file fails only the call that needs it.
      abort: (_, { code, reason, hash }) => {
        if (!this.#serving) this.#stop(code, reason, 0, hash === undefined ? {} : { hash });
      },
      onWaiting: () => {},
    });
    this.#process.handlers = {
      onMessages: (messages) => messages.forEach((message) => this.#onMessage(message)),
      onRaw: (stream, bytes) => this.#print(stream, bytes),
      onExit: (exit) => void this.#onExit(exit),
    };
    if (this.pid === undefined) return;
    support.memory.add(this.#memory);
    // The pipe keeps the order, so the port and the code are found while Node starts.
    queueMicrotask(() => handlers.onReady());
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  get #isModule(): boolean {
    return this.#job.code.kind === "function";
  }

  get #heapMiB(): number | undefined {
    return this.#isModule ? this.#memory.limitMiB : undefined;
  }

  give([given]: readonly SlotAttempt[]): void {
    if (!given) return;
    if (this.#isGone) return queueMicrotask(() => this.#handlers.onDropped([given]));
    const fresh = { done: false, logBytes: 0, verdict: undefined, interrupted: false };
    this.#entry = { seq: 1, given, job: this.#job, ...fresh };
    this.#beganAt = this.#support.clock.now();
    this.#order(given).catch((error: unknown) => {
      this.#stop(endReasons.crashed.code, `it could not start: ${asError(error).message}`, 0);
    });
  }

  async #order({ task, attempt, fence }: SlotAttempt): Promise<void> {
    const job = this.#job;
    const { ports, workerId: worker } = this.#support;
    const port = (this.#port = await ports.take());
    if (this.#isGone) return ports.release(port);
    const code = await this.#support.codeOf(job, this.#process.folder);
    const own = await replicaEnvironment(
      { job, task, attempt, port },
      this.#support.issueTaskToken,
    );
    if (this.#isGone || this.#end) return;
    if (job.lease) recordDevices(this.#support, this.#process.cookie, this.#child, job.lease);
    const assigned = deviceVariables(this.#support.devices, job.lease);
    const env = { ...this.#support.environmentOf(job)?.variables, ...own, ...assigned };
    const socket = (this.#socket = this.#isModule ? this.#process.makeSocketPath() : "");
    const { service, concurrency, timeoutMs } = job.serves;
    const who = { job: job.id, task, attempt, fence, labels: job.labels, worker };
    const serves = { service, concurrency, timeoutMs };
    this.#child.send({ kind: "serve", ...who, code, env, socket, serves });
  }

  // ── 2. serve ───────────────────────────────────────────────────────────────────────────

  #onMessage(message: FromReplica): void {
    switch (message.kind) {
      case "step":
        this.#step = message.step;
        return;
      case "running":
        return this.#watchHealth(message);
      case "pong":
        return this.#onPong?.();
      case "group":
        if (!this.#isModule) this.#group = this.#child.groupOf(message.pid);
        return;
      case "question":
        return void this.#files.answer(this.#entry, message);
      case "read":
        return this.#files.read(message.path);
      case "signalled":
        return void this.#support.clock.after(signalMs, () => this.#signalled());
      case "failed":
        return this.#failed(message);
      default:
        message satisfies never;
    }
  }

  #watchHealth({ onSocket, functions: said }: Extract<FromReplica, { kind: "running" }>): void {
    if (this.#watch || this.#end || !this.#entry) return;
    const { clock, addresses } = this.#support;
    const { serves, hosts = [] } = this.#job;
    const { health } = serves;
    const local = onSocket && this.#socket !== "" ? this.#socket : portAddress(this.#port);
    const functions = (Array.isArray(said) ? (said as typeof said) : [])
      .filter((one) => typeof one?.name === "string" && namePattern.test(one.name))
      .map(({ name, repeatable }) => ({ name, repeatable: Boolean(repeatable) }))
      .slice(0, limits.functionsMax);
    const checks = [health === "" ? portCheck(local) : pathCheck(local, health, hosts)];
    if (this.#isModule) checks.push(this.#askEventLoop);
    this.#step = onSocket ? "socket" : "port";
    const onChange = (state: "ready" | "sick", fault: Fault | undefined) => {
      const late = fault?.kind === "late";
      const is = late ? "is unhealthy or busy with a call" : "is unhealthy";
      if (fault) this.#note(`this replica ${is}: ${fault.text}`);
      else if (this.#serving) this.#note("this replica is healthy again");
      addresses.set(this.#replicaId, local);
      const exposed = this.#exposed();
      this.#report({ state, local, functions, exposed, ...(late && { late }) });
    };
    if (this.#job.loopbackOnly) this.#starting = { state: "sick", local, functions };
    this.#watch = new HealthWatch({ clock, checks, onChange });
  }

  /** A child whose parent has exited is no longer in the tree, but still has the cookie. */
  #exposed(): string[] {
    const orphans = processesOf(this.#process.cookie, this.#earlierPids);
    return exposedBy([...new Set([...treeOf(this.pid ?? 0), ...orphans])], this.#port);
  }

  /** A server may open a port at any time. The kernel's list is long on a busy machine, so the searches become rarer. */
  #searchPorts(): void {
    const serving = this.#serving ?? this.#starting;
    if (!serving || this.#end) return;
    const n = this.#serving ? ++this.#measurements : 0;
    if (n % portSearchEvery !== 0 && !Number.isInteger(Math.log2(n))) return;
    const exposed = this.#exposed();
    if (this.#serving || exposed.length > 0) this.#report({ ...serving, exposed });
  }

  #report(serving: Serving): void {
    if (JSON.stringify(serving) === JSON.stringify(this.#serving)) return;
    this.#serving = serving;
    this.#handlers.onServing?.(serving);
  }

  get #replicaId(): string {
    const { task = 0, attempt = 0 } = this.#entry?.given ?? {};
    return replicaId(this.#job.number, task, attempt);
  }

  readonly #askEventLoop: Check = (signal) =>
    new Promise((done) => {
      this.#onPong = () => done(undefined);
      signal.addEventListener("abort", () =>
        done({ kind: "late", text: "its event loop is blocked" }),
      );
      this.#child.send({ kind: "ping" });
    });

  /** Reports to the agent how many cores the replica has used since the last call. */
  measure(): void {
    if (this.#isGone) return;
    this.#searchPorts();
    if (!this.#serving) return;
    const cpuMs = cpuMsOf(this.pid ?? 0);
    if (cpuMs === undefined) return;
    const before = this.#measured;
    const at = this.#support.clock.now();
    this.#measured = { at, cpuMs };
    if (!before || at <= before.at) return;
    this.#handlers.onLoad?.(
      Math.max(0, Math.round((1_000 * (cpuMs - before.cpuMs)) / (at - before.at))),
    );
  }

  #print(stream: "stdout" | "stderr", bytes: Uint8Array): void {
    this.#output.push(bytes);
    this.#append(stream, bytes);
    const { logs } = this.#support;
    if (logs.behind) logs.onceCaughtUp(this.#child.pauseRaw());
  }

  #note(text: string): void {
    this.#append("stderr", Buffer.from(`[skein] ${text}\n`));
  }

  #append(stream: "stdout" | "stderr", bytes: Uint8Array): void {
    const entry = this.#entry;
    if (!entry) return;
    const { task, attempt } = entry.given;
    const address = { job: this.#job.id, task, attempt, rolls: true } as const;
    entry.logBytes += this.#support.logs.appendTo(address, { stream, bytes });
  }

  // ── 3. stop ────────────────────────────────────────────────────────────────────────────

  drop(): void {
    queueMicrotask(() => this.#handlers.onDropped([]));
  }

  cancel(_given: SlotAttempt, code: number, graceMs: number): void {
    const isLate = code === endReasons.notReady.code && !this.#isGone;
    this.#stop(code, isLate ? whyNotReady(this.#startView()) : endReason(code).text, graceMs);
  }

  #startView(): StartView {
    const { startMs } = this.#job.serves;
    const listens = [...new Set(listenersOf(this.pid ?? 0).map(({ port }) => port))];
    return { step: this.#step, startMs, port: this.#port, listens, fault: this.#watch?.fault };
  }

  stop(force: boolean): void {
    const { code, text } = endReasons.drained;
    this.#stop(code, text, force ? 0 : this.#job.killGraceMs);
  }

  /** If the signal has also reached the worker, the replica keeps serving until the leader has moved it. */
  #signalled(): void {
    if (this.#support.isLeaving() || this.#end) return;
    const message = "it was stopped by a signal that did not come from its worker";
    this.#stop(endReasons.crashed.code, message, this.#job.killGraceMs);
  }

  #failed({ code, error }: ReplicaEnd): void {
    const { state, code: known } = endReason(code);
    if (this.#end || state !== "failed" || typeof error?.message !== "string") return;
    this.#end = { code: known, error: { ...error, name: String(error.name) } };
    this.#stop(known, error.message, this.#job.killGraceMs);
  }

  #memoryWatch(reservedMiB: number | undefined, isLimit: boolean | undefined): WatchedSlot {
    return {
      limitMiB: isLimit ? reservedMiB : undefined,
      reservedMiB,
      slot: () => this.#child,
      // The slot's own memory does not count against a command.
      group: () => (this.#isModule ? (this.pid ?? 0) : this.#group),
      onExceeded: (usage) => this.#stop(endReasons.outOfMemory.code, `it used ${usage}`, 0),
    };
  }

  #stop(code: number, message: string, graceMs: number, more?: Partial<TaskError>): void {
    if (this.#isGone) return;
    this.#end ??= { code, error: { name: endReason(code).name, message, ...more } };
    this.#watch?.stop();
    if (graceMs === 0) return this.#kill();
    if (this.#killTimers.length === 0) this.#child.send({ kind: "stop" });
    this.#killTimers.push(this.#support.clock.after(graceMs, () => this.#kill()));
  }

  #kill(): void {
    this.#child.kill();
    killGroup(this.#group);
  }

  // ── 4. clean up ────────────────────────────────────────────────────────────────────────

  async #onExit(exit: ChildExit): Promise<void> {
    const { addresses, clock, logs, memory, ports } = this.#support;
    this.#isGone = true;
    for (const cancel of this.#killTimers) cancel();
    this.#watch?.stop();
    killGroup(this.#group);
    memory.remove(this.#memory);
    addresses.delete(this.#replicaId);
    ports.release(this.#port);
    const output = this.#output.toString();
    const { code, error } = this.#end ?? endOfExit(exit, output, this.#heapMiB);
    await vacate(this.#support, this.#process.cookie, this.#job.lease);
    const entry = this.#entry;
    if (entry) {
      entry.done = true;
      if (endReason(code).state === "failed") {
        this.#note(`this replica exited: ${error.message}`);
      }
      logs.ended(this.#job.id, entry.given.task, entry.given.attempt);
      const micros = (clock.now() - this.#beganAt) * 1_000;
      this.#handlers.onOutcomes([errorItem(entry, code, withLastOutput(error, output), micros)]);
    }
    this.#files.close();
    await this.#process.removeFolders();
    this.#handlers.onExit(this.#end?.error.message ?? `its process ${exitText(exit)}`);
  }
}
