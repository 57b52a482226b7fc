// The tasks and limits of a hosted worker, and which of them the leader has accepted.
//
// Changes are registered in batches, one at a time, so a refusal always refers to one known batch. The refusal does not
// name the offending task, so that task is found by bisection. The limits are sent with the first half, because jobs
// could otherwise exceed them.

import { defaultVersion } from "../../hashes/default-version.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { ManifestTask } from "../../protocol/model/apps.ts";
import { count } from "../../text/format.ts";
import { unprefixedKeysFault } from "../apps/unprefixed-keys.ts";
import type { TaskDefinition } from "../slots/child/slot-scope.ts";
import { checkName, describeTask } from "./describe-task.ts";
import type { Offer } from "./thread-wire.ts";
import { withoutSchemas } from "../../protocol/apps/task-schemas.ts";

type Change =
  | { readonly kind: "handler"; readonly task: TaskDefinition; readonly described: ManifestTask }
  | { readonly kind: "queue" | "task"; readonly name: string; readonly limit: number };

/** Each key says what its change is about, such as "the task send". */
type Changes = Map<string, Change>;

class Batch {
  changes: Changes = new Map();
  /** It resolves to the error if the leader does not accept the batch. */
  done = Promise.withResolvers<Error | undefined>();

  get handlers(): [string, Change][] {
    return [...this.changes].filter(([, { kind }]) => kind === "handler");
  }
}

export class Offers {
  readonly #app: string;
  readonly #version: string | undefined;
  readonly #accepted: Changes = new Map();
  #sent: Batch | undefined;
  #unsent = new Batch();
  /** How many handlers the next batch may add. It is finite only during a bisection. */
  #handlersMax = Infinity;
  /** The tasks that got a limit before `start`, when they may still be handled. */
  readonly #limitedEarly = new Set<string>();

  constructor(app: string, version: string | undefined) {
    this.#app = app;
    this.#version = version;
  }

  // ── changes ────────────────────────────────────────────────────────────────────────────

  /** @throws SkeinError `invalid` */
  handle(task: TaskDefinition): ManifestTask {
    const described = describeTask(task);
    if (this.find(task.name)) {
      throw new SkeinError("invalid", `This worker already handles a task named ${task.name}.`, {
        hint: "Give each task a unique name, and call handle once for each.",
      });
    }
    const fault = described.keysFrom?.key && unprefixedKeysFault([...this.#tasks, task]);
    if (fault) throw new SkeinError("invalid", fault.message, { hint: fault.hint });
    this.#unsent.changes.set(handlerKey(task.name), { kind: "handler", task, described });
    return described;
  }

  /** @throws SkeinError `invalid` */
  setLimit(of: unknown, limit: number, { isStarted = false } = {}): void {
    const [[kind, given] = [], ...more] = Object.entries(Object(of));
    if ((kind !== "queue" && kind !== "task") || more.length > 0) {
      throw new SkeinError("invalid", "setConcurrency needs either a queue or a task.", {
        hint: 'Use setConcurrency({ queue: "mail" }, 5) or setConcurrency({ task: "send" }, 5).',
      });
    }
    const name = checkName(kind, given);
    const key = `the concurrency of ${kind} ${name}`;
    if (!Number.isInteger(limit) || limit < 0 || limit > limits.placesMax) {
      const shown = typeof limit === "string" ? JSON.stringify(limit) : String(limit);
      throw new SkeinError("invalid", `${shown} is not valid as ${key}.`, {
        hint: `Specify an integer from 0 to ${count(limits.placesMax)}.`,
      });
    }
    if (kind === "task" && isStarted) this.#checkHandled(name);
    else if (kind === "task") this.#limitedEarly.add(name);
    // A batch in flight may still be undone, so only the accepted value makes a change needless.
    const known = this.#sent?.changes.has(key) ? undefined : this.#accepted.get(key);
    if (known && "limit" in known && known.limit === limit) this.#unsent.changes.delete(key);
    else this.#unsent.changes.set(key, { kind, name, limit });
  }

  /** Call this at the start. A worker without tasks only enqueues, and may share its code with others. @throws SkeinError `invalid` */
  checkLimits(): void {
    if (this.hasTasks) for (const name of this.#limitedEarly) this.#checkHandled(name);
    this.#limitedEarly.clear();
  }

  /** With a misspelled name, the intended task would run under its queue's limit. */
  #checkHandled(name: string): void {
    if (this.find(name)) return;
    const message = `setConcurrency names the task ${name}, which this worker does not handle.`;
    throw new SkeinError("invalid", message, { hint: "Correct the name, or call handle first." });
  }

  find(name: string): TaskDefinition | undefined {
    const key = handlerKey(name);
    const change =
      this.#accepted.get(key) ?? this.#sent?.changes.get(key) ?? this.#unsent.changes.get(key);
    return change?.kind === "handler" ? change.task : undefined;
  }

  get acceptedTasks(): string[] {
    return [...this.#accepted.values()].flatMap((one) =>
      one.kind === "handler" ? one.task.name : [],
    );
  }

  get hasTasks(): boolean {
    return this.#tasks.length > 0;
  }

  get #tasks(): TaskDefinition[] {
    return [this.#accepted, this.#sent?.changes, this.#unsent.changes]
      .flatMap((changes) => [...(changes?.values() ?? [])])
      .flatMap((change) => (change.kind === "handler" ? change.task : []));
  }

  // ── registrations ──────────────────────────────────────────────────────────────────────

  /** Resolves when the leader has decided about all changes so far. Undefined if it already has. */
  get pending(): Promise<Error | undefined> | undefined {
    const batch = this.#unsent.changes.size > 0 ? this.#unsent : this.#sent;
    return batch && this.hasTasks ? batch.done.promise : undefined;
  }

  /** The offer of a new incarnation. */
  first(): Offer {
    this.#sent ??= this.#takeUnsent();
    return this.#offerWith(this.#sent);
  }

  /** Undefined while a batch is in flight, or if nothing has changed. */
  next(): Offer | undefined {
    if (this.#sent) return undefined;
    if (this.#unsent.changes.size > 0) return this.first();
    // A change may have been taken back after someone began to wait for it.
    this.#takeUnsent().done.resolve(undefined);
    return undefined;
  }

  #takeUnsent(): Batch {
    const batch = this.#unsent;
    const later = batch.handlers.slice(this.#handlersMax);
    this.#unsent = new Batch();
    if (later.length === 0) return batch;
    for (const [key] of later) batch.changes.delete(key);
    this.#unsent.changes = new Map(later);
    // Callers waiting for this batch must also wait for the deferred changes.
    [this.#unsent.done, batch.done] = [batch.done, this.#unsent.done];
    return batch;
  }

  accept(): void {
    for (const [key, change] of this.#sent?.changes ?? []) this.#accepted.set(key, change);
    this.#sent?.done.resolve(undefined);
    this.#sent = undefined;
    this.#resize(2 * this.#handlersMax);
  }

  /** Whether the offer in flight differs from the last one that was accepted. */
  get isChanging(): boolean {
    return (this.#sent?.changes.size ?? 0) > 0;
  }

  /**
   * Rolls back the batch in flight, and returns the changes that it has dropped as the cause. The rest is offered
   * again.
   */
  undo(error: Error): string[] {
    const { changes, handlers, done } = this.#sent ?? new Batch();
    const suspects = handlers.length > 0 ? handlers : [...changes];
    const dropped = handlers.length > 1 ? [] : suspects.map(([key]) => key);
    for (const key of dropped) changes.delete(key);
    this.#sent = undefined;
    this.#unsent.changes = new Map([...changes, ...this.#unsent.changes]);
    this.#resize(Math.ceil(suspects.length / 2));
    if (dropped.length > 0) done.resolve(error);
    else void this.#unsent.done.promise.then(done.resolve);
    // Without tasks, no registration follows.
    if (!this.hasTasks) this.interrupt(error);
    return dropped;
  }

  #resize(handlersMax: number): void {
    this.#handlersMax = this.#unsent.handlers.length > 0 ? Math.max(1, handlersMax) : Infinity;
  }

  /** Ends all waits. The changes stay, for the next start. */
  interrupt(error: Error): void {
    for (const batch of [this.#sent ?? [], this.#unsent].flat()) {
      batch.done.resolve(error);
      batch.done = Promise.withResolvers();
    }
  }

  #offerWith({ changes }: Batch): Offer {
    const all = [...new Map([...this.#accepted, ...changes]).values()];
    const tasks = all
      .flatMap((change) => (change.kind === "handler" ? change.described : []))
      .toSorted((a, b) => (a.name < b.name ? -1 : 1));
    const limitsOf = (kind: "queue" | "task") =>
      Object.fromEntries(all.flatMap((one) => (one.kind === kind ? [[one.name, one.limit]] : [])));
    return {
      manifest: {
        app: this.#app,
        version: this.#version ?? defaultVersion(withoutSchemas(tasks)),
        tasks,
      },
      permits: { queues: limitsOf("queue"), tasks: limitsOf("task") },
    };
  }
}

function handlerKey(name: string): string {
  return `the task ${name}`;
}
