// Builds each layer once, however many attempts wait for it.

import { delimiter } from "node:path";
import type { CancelTimer } from "../../lib/clock.ts";
import { isNoSpace, saysNoSpace } from "../../lib/files/no-space.ts";
import { buildMarks } from "../../protocol/compute/build-marks.ts";
import { limits } from "../../protocol/limits.ts";
import type { Labels } from "../../protocol/model.ts";
import { duration, shortId } from "../../text/format.ts";
import type { SlotAttempt } from "../slots/executor.ts";
import type { SlotExecutor } from "../slots/parent/process-executor.ts";
import { OutputTail } from "../slots/common/command-output.ts";
import { removeTree } from "../slots/common/remove-tree.ts";
import { buildFailure, type BuildFailure, type BuildOrder, runBuild } from "./build-slot.ts";
import { diskBytes, readVariables, syncFiles } from "./layer-files.ts";
import type { LayerEvictor } from "./layer-evictor.ts";
import { downloadsOf, type LayerStore } from "./layer-store.ts";

export interface BuildsOptions {
  readonly tasks: SlotExecutor;
  readonly store: LayerStore;
  readonly room: LayerEvictor;
  readonly secrets: Labels;
  /** Called when `all` has changed. */
  readonly onChange: () => void;
}

export interface Waiter {
  readonly given: SlotAttempt;
  print(bytes: Uint8Array): void;
  /** The build, or one that it waits for, has printed or used the CPU. */
  advanced(): void;
  done(failure: BuildFailure | undefined): void;
}

interface Build extends BuildOrder {
  /** The first waiter receives the build's output. */
  readonly waiters: Set<Waiter>;
  readonly ending: AbortController;
  readonly since: number;
  readonly release: () => void;
  running?: Promise<void>;
  cancelAbandon?: CancelTimer;
  /** The waiter whose log ends with an unfinished line of this build. */
  midLine?: Waiter | undefined;
}

const buildsMax = 2;
const abandonMs = 60_000;
/** How long a failure is cached, so that attempts sent before the leader learned of it do not each repeat the build. */
const failureMs = 5_000;
const tailBytes = 2_048;
const abandoned = new Error("no task is waiting for it");

export class Builds {
  readonly #o: BuildsOptions;
  readonly #builds = new Map<string, Build>();
  readonly #failures = new Map<string, BuildFailure>();

  constructor(options: BuildsOptions) {
    this.#o = options;
  }

  /** The oldest comes first. */
  get all(): Build[] {
    return [...this.#builds.values()];
  }

  /** Returns a function that ends the wait. The waiter is never done before this returns. */
  join(order: BuildOrder, waiter: Waiter): () => void {
    const { clock } = this.#o.tasks.support;
    const failure = this.#failures.get(order.folder);
    if (failure) {
      const soon = setImmediate(() => waiter.done(failure));
      return () => clearImmediate(soon);
    }
    const build = this.#builds.get(order.folder) ?? this.#add(order);
    const [first] = build.waiters;
    const log = first && `skein logs ${shortId(first.given.job.id)}/${first.given.task}`;
    const where = log ? ` The output is in \`${log}\`.` : "";
    const { name } = order.layer;
    waiter.print(Buffer.from(`${buildMarks.begin}Preparing the layer "${name}".${where}\n`));
    build.cancelAbandon?.();
    build.waiters.add(waiter);
    this.#startNext();
    return () => {
      if (!build.waiters.has(waiter)) return;
      markEnd(build, waiter, `The attempt no longer waits for the layer "${name}".`);
      build.waiters.delete(waiter);
      if (build.waiters.size > 0) return;
      if (!build.running) return this.#end(build, undefined);
      build.cancelAbandon = clock.after(abandonMs, () => build.ending.abort(abandoned));
    };
  }

  #add(order: BuildOrder): Build {
    const { room, tasks } = this.#o;
    const release = room.hold({ folders: [...order.earlier, order].map(({ folder }) => folder) });
    const since = tasks.support.clock.now();
    const build: Build = {
      ...order,
      waiters: new Set(),
      ending: new AbortController(),
      since,
      release,
    };
    this.#builds.set(order.folder, build);
    return build;
  }

  #startNext(): void {
    for (const build of this.all.slice(0, buildsMax)) build.running ??= this.#run(build);
    this.#o.onChange();
  }

  async #run(build: Build): Promise<void> {
    const { clock, log } = this.#o.tasks.support;
    const { layer, folder, ending } = build;
    const { timeoutMs = limits.prepareMs } = layer;
    const late = `it took more than ${duration(timeoutMs)}. Raise --prepare-timeout`;
    const cancelTimeout = clock.after(timeoutMs, () => ending.abort(new Error(late)));
    log.info("preparing a layer", { layer: layer.name, folder });
    let failure = await this.#try(build);
    if (failure?.isFull && !ending.signal.aborted) {
      print(build, note("The disk is full. Deleting unused layers and retrying once."));
      await Promise.all([this.#o.room.clear(), this.#o.tasks.removeIdleInputs()]);
      failure = await this.#try(build);
    }
    cancelTimeout();
    if (failure) log.warn("failed to prepare a layer", { folder, reason: failure.why.message });
    else
      for (const one of build.waiters) markEnd(build, one, `The layer "${layer.name}" is ready.`);
    // An attempt that has joined an abandoned build at its end finds no layer, and asks again.
    if (!failure || ending.signal.reason === abandoned) return this.#end(build, undefined);
    const full = failure.isFull ? ", and the worker's disk is full" : "";
    const why = { ...failure.why, message: `${layer.name}: ${failure.why.message}${full}` };
    this.#failures.set(folder, why);
    clock.after(failureMs, () => this.#failures.delete(folder));
    this.#end(build, why);
  }

  /** Leaves either a complete layer or nothing. Never rejects. */
  async #try(build: Build): Promise<{ why: BuildFailure; isFull: boolean } | undefined> {
    const { signal } = build.ending;
    const output = new OutputTail(tailBytes);
    let isFull = false;
    const thrown = (error: Error) => {
      isFull ||= isNoSpace(error);
      return buildFailure(error.message);
    };
    const failure = await this.#make(build, output).catch(thrown);
    if (!failure) return undefined;
    const tail = output.toString();
    // An installer may have freed the room again before its exit.
    isFull ||= saysNoSpace(tail) || (await this.#o.room.isDiskFull());
    await this.#o.store.remove(build.folder);
    return { why: { ...(signal.aborted ? thrown(signal.reason) : failure), tail }, isFull };
  }

  async #make(build: Build, output: OutputTail): Promise<BuildFailure | undefined> {
    const { tasks, store, room, secrets } = this.#o;
    const { folder, earlier } = build;
    const { signal } = build.ending;
    await store.begin(folder);
    if (folder.includes(delimiter)) {
      return buildFailure(
        `PATH cannot contain ${store.root}. Start the worker with an --id and --data that do not contain "${delimiter}"`,
      );
    }
    const onOutput = (bytes: Uint8Array) => {
      output.push(bytes);
      print(build, bytes);
    };
    const onActive = () => this.#advanced(build);
    const failure = await runBuild(build, { tasks, secrets, signal, print: onOutput, onActive });
    if (failure) return failure;
    await removeTree(downloadsOf(folder));
    const variables = await readVariables(folder, Object.keys(secrets));
    const [bytes] = await Promise.all([diskBytes(folder), syncFiles(folder, signal)]);
    const usedAt = tasks.support.clock.wall();
    await room.admit({ folder, base: earlier.at(-1)?.folder, bytes, variables, usedAt });
    return undefined;
  }

  #advanced(build: Build): void {
    for (const one of this.#builds.values()) {
      if (one === build || !one.running) for (const waiter of one.waiters) waiter.advanced();
    }
  }

  #end(build: Build, failure: BuildFailure | undefined): void {
    const waiters = [...build.waiters];
    build.waiters.clear();
    build.cancelAbandon?.();
    build.release();
    this.#builds.delete(build.folder);
    for (const waiter of waiters) waiter.done(failure);
    this.#startNext();
  }

  /** Call this when no attempt waits any more. */
  async close(): Promise<void> {
    for (const { ending } of this.all) ending.abort(abandoned);
    await Promise.all(this.all.flatMap(({ running }) => running ?? []));
  }
}

function print(build: Build, bytes: Uint8Array): void {
  const [first] = build.waiters;
  first?.print(bytes);
  if (bytes.length > 0) build.midLine = bytes.at(-1) === 0x0a ? undefined : first;
}

function markEnd(build: Build, waiter: Waiter, sentence: string): void {
  if (build.midLine === waiter) waiter.print(Buffer.from("\n"));
  waiter.print(Buffer.from(`${buildMarks.end}${sentence}\n`));
}

function note(text: string): Uint8Array {
  return Buffer.from(`skein: ${text}\n`);
}
