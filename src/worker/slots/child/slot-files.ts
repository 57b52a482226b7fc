// A slot's side of stored files: it sends the requests of `StoredFile`, `ctx.put` and `ctx.kept` to the worker. A
// request belongs to the attempt that is running when it is made, so a file that `setup` returned works in every later
// attempt.

import { Unanswered } from "../calls/attempt-over.ts";
import type { PutSource, SourceOptions } from "../../../files/source.ts";
import { type FileAccess, type FileSlice, StoredFile } from "../../../files/stored-file.ts";
import { handledIf } from "../../../lib/handled.ts";
import { decodeValue } from "../../../values/decode.ts";
import type { FileRef } from "../../../protocol/data/values.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Track } from "../../steps/bursts.ts";
import type { Answers, Question, Refusal, SlotAnswer } from "../common/file-questions.ts";
import type { FromSlot, SlotAbort } from "../common/wire.ts";
import type { Asker } from "./file-io.ts";

interface AskingAttempt {
  readonly seq: number;
  readonly abort: SlotAbort | undefined;
  canSeeAbort?: boolean;
  readonly steps?: { readonly isHalted: boolean };
  readonly abandoned?: { acted(): void } | undefined;
}

/** What one attempt does with stored files. */
export type AttemptFiles = Pick<
  SlotFiles,
  "ask" | "put" | "kept" | "hasPut" | "readPut" | "makeFile"
>;

/** What the slot's main loop provides. */
export interface FilesHost {
  readonly scope: { readonly folder: string | undefined };
  readonly outbox: { send(message: FromSlot): void };
  /** The attempt whose code is being executed. */
  readonly running: AskingAttempt | undefined;
  isRunning(attempt: AskingAttempt): boolean;
  readonly isInSetup: boolean;
  /** The suspended attempt whose abandoned code is being executed. */
  readonly halted?: AskingAttempt | undefined;
  /** Called when a question has failed for a reason that later attempts do not share. */
  spoil(): void;
}

interface Pending {
  readonly by: AskingAttempt;
  readonly outlastsAbort: boolean;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: Error) => void;
}

const noAttempt: AskingAttempt = { seq: 0, abort: undefined };

export class SlotFiles implements FileAccess, Asker {
  readonly #host: FilesHost;
  readonly #track: Track;
  readonly #pending = new Map<number, Pending>();
  /** The hashes of the files that each attempt has put. */
  readonly #puts = new WeakMap<object, Set<string>>();
  #lastId = 0;

  /** `track` is for the running attempt. */
  constructor(host: FilesHost, track: Track = (start) => start()) {
    this.#host = host;
    this.#track = track;
  }

  readonly #wrapRead: ReadWrapper = (read) => {
    const tracked = this.#track(read, "file");
    if (this.#host.scope.folder !== undefined) return tracked;
    // In an application, the end of an attempt must not become an unhandled rejection.
    return handledIf(tracked, (error) => error instanceof Unanswered);
  };

  readonly makeFile = (ref: FileRef): StoredFile => {
    const file = new StoredFile(ref, this);
    wrapReads(file, this.#wrapRead);
    return file;
  };

  async *read(ref: FileRef, from: number, to: number): AsyncGenerator<Uint8Array> {
    if (this.#host.scope.folder !== undefined)
      yield* readWith(this.#ofThisAttempt(), ref, from, to);
    else yield await this.ask({ kind: "bytes", file: fieldsOf(ref), from, to });
  }

  async save(...what: Parameters<FileAccess["save"]>): Promise<void> {
    await (await import("../../../files/save.ts")).saveFile(...what);
  }

  async path(ref: FileRef): Promise<string> {
    this.#folderFor("file.path()");
    const until = this.#host.isInSetup ? "slot" : "attempt";
    return this.ask({ kind: "path", file: fieldsOf(ref), mode: ref.mode, until });
  }

  async put(source: PutSource, options?: SourceOptions): Promise<StoredFile> {
    const folder = this.#folderFor("ctx.put");
    const asker = this.#ofThisAttempt();
    // A Node stream that fails during the import would end the process. Reading it reports the error.
    (source as Partial<NodeJS.EventEmitter> | undefined)?.on?.("error", () => {});
    const ref = await (await import("./file-io.ts")).putSource(asker, folder, source, options);
    const { running } = this.#host;
    if (running)
      this.#puts.set(running, (this.#puts.get(running) ?? new Set<string>()).add(ref.hash));
    return this.makeFile(ref);
  }

  /** @throws SkeinError `invalid`, which is final */
  #folderFor(call: string): string {
    const { folder } = this.#host.scope;
    if (folder !== undefined) return folder;
    const message = `${call} needs a worker with a disk, and this one runs inside its application.`;
    const hint = "Run this task with `skein worker --app`, or store the file yourself.";
    throw Object.assign(new SkeinError("invalid", message, { hint }), { final: true });
  }

  hasPut(hash: string): boolean {
    const { running } = this.#host;
    return running !== undefined && this.#puts.get(running)?.has(hash) === true;
  }

  /** Reads a file that the attempt has put, even after an abort, because a finished step's value may name it. */
  readPut(ref: FileRef): AsyncGenerator<Uint8Array> {
    return readWith(this.#ofThisAttempt({ outlastsAbort: true }), ref, 0, ref.size);
  }

  async kept(name: string): Promise<unknown> {
    if (typeof name !== "string") throw new TypeError("ctx.kept requires a string name");
    const json = await this.ask({ kind: "kept", name });
    return json === null ? undefined : decodeValue(new TextDecoder().decode(json), this.makeFile);
  }

  ask<Q extends Question>(
    question: Q,
    by = this.#host.running,
    outlastsAbort = false,
  ): Promise<Answers[Q["kind"]]> {
    return new Promise((resolve, reject) => {
      if (!by || !this.#host.isRunning(by)) {
        // Code of a halted attempt gets no response, so that it cannot make the slot retire.
        const asker = by ?? this.#host.halted;
        if (asker?.steps?.isHalted) return asker.abandoned?.acted();
        const why = "stored files can be used only while a task is running. Await the call";
        throw this.#unanswered(by?.seq ?? 0, why);
      }
      if (by.abort && !outlastsAbort) throw this.#cutOff(by, by.abort.reason);
      // The worker's answer has the type that belongs to the question.
      this.#send(question, { by, outlastsAbort, resolve: resolve as Pending["resolve"], reject });
    });
  }

  /** Asks a question that belongs to no attempt. */
  askForSlot<Q extends Question>(question: Q): Promise<Answers[Q["kind"]]> {
    return new Promise((settle, reject) => {
      const resolve = settle as Pending["resolve"]; // as in `ask`
      this.#send(question, { by: noAttempt, outlastsAbort: true, resolve, reject });
    });
  }

  #send(question: Question, pending: Pending): void {
    const id = ++this.#lastId;
    this.#host.outbox.send({ kind: "question", id, seq: pending.by.seq, question });
    this.#pending.set(id, pending);
  }

  doneWith(path: string): void {
    this.#host.outbox.send({ kind: "read", path });
  }

  answered(answer: SlotAnswer): void {
    const pending = this.#pending.get(answer.id);
    if (!pending) return;
    this.#pending.delete(answer.id);
    if ("value" in answer) pending.resolve(answer.value);
    else if (pending.by === noAttempt || this.#host.isRunning(pending.by))
      pending.reject(errorOf(answer.refusal));
    else if (pending.by.steps?.isHalted) pending.by.abandoned?.acted();
    else pending.reject(this.#unanswered(pending.by.seq, answer.refusal.message));
  }

  /** An attempt that is being ended does not wait for data. */
  aborted({ seq, reason }: SlotAbort): void {
    for (const [id, pending] of this.#pending) {
      if (pending.by.seq !== seq || pending.outlastsAbort) continue;
      this.#pending.delete(id);
      pending.reject(this.#cutOff(pending.by, reason));
    }
  }

  /**
   * Binds requests to the current attempt, so that an unawaited call cannot fetch data, or fail to, on behalf of the
   * next one.
   */
  #ofThisAttempt({ outlastsAbort = false } = {}): Asker {
    const { running } = this.#host;
    return {
      ask: (question) => this.ask(question, running, outlastsAbort),
      doneWith: (path) => this.doneWith(path),
    };
  }

  #cutOff(attempt: AskingAttempt, reason: string): Unanswered {
    attempt.canSeeAbort = true;
    return this.#unanswered(attempt.seq, reason);
  }

  #unanswered(seq: number, reason: string): Unanswered {
    this.#host.spoil();
    return new Unanswered(seq, reason);
  }
}

/**
 * Keeps an unawaited read that fails with its attempt from crashing an application. A slot's own process has a handler
 * for that. The classes stay as they are, because every bundle contains them.
 */
type ReadWrapper = <T>(read: () => Promise<T>) => Promise<T>;

/** Passes the promise of each read through `wrap`, also for slices. */
function wrapReads(file: StoredFile | FileSlice, wrap: ReadWrapper): void {
  const define = (name: string, value: unknown) =>
    Object.defineProperty(file, name, { value, writable: true, configurable: true });
  for (const name of ["bytes", "arrayBuffer", "text", "save"] as const) {
    const read: (path: string) => Promise<unknown> = file[name].bind(file);
    define(name, (path: string) => wrap(() => read(path)));
  }
  if (file instanceof StoredFile) {
    const path = file.path.bind(file);
    define("path", () => wrap(path));
  }
  const slice = file.slice.bind(file);
  define("slice", (from?: number, to?: number) => {
    const part = slice(from, to);
    wrapReads(part, wrap);
    return part;
  });
}

async function* readWith(asker: Asker, ref: FileRef, from: number, to: number) {
  yield* (await import("./file-io.ts")).readStored(asker, fieldsOf(ref), from, to);
}

function fieldsOf({ hash, size, encoding, name }: FileRef): FileRef {
  return { hash, size, encoding, name };
}

/** A broken archive stays broken, so its error is not retried. */
function errorOf({ message, ...fields }: Refusal): Error {
  return Object.assign(new Error(message), fields, fields.name === "TarError" && { final: true });
}
