// Answers one slot's questions about stored files, and holds the files for as long as the slot may use them.
//
// An input that cannot be fetched ends the attempt with a verdict (B10). So it does not matter whether the task's code
// catches the error, throws another one, or returns a result without the data.

import { rm, statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { appTaskTokenClaims } from "../../../payloads/transfer/task-tokens.ts";
import { fileOf, type FileRef, isFileName } from "../../../protocol/data/values.ts";
import { SkeinError, waitsRetryMs } from "../../../protocol/errors.ts";
import { endReasons } from "../../../protocol/model.ts";
import { sizeText } from "../../../text/format.ts";
import { GoneError } from "../../payloads/master-http.ts";
import { NoInputError, type TaskFiles } from "../../payloads/task-files.ts";
import type { Answers, Question, Questions } from "../common/file-questions.ts";
import type { Refusal, SlotAnswer, SlotQuestion, Stall } from "../common/file-questions.ts";
import { isFinalError, toTaskError } from "../../outcomes/task-errors.ts";
import type { SentAttempt, Verdict } from "./attempt-queue.ts";
import { inputKey, type LocalInput } from "./local-inputs.ts";
import { removeFiles, withSlotFile } from "./slot-folder.ts";
import type { TaskTokens, SlotSupport } from "./slot-support.ts";
import { unstoredReasons } from "../../../protocol/compute/cache.ts";
import type { SlotHandlers } from "../executor.ts";

/** A worker without a disk has no `inputs`. */
export type AnswerSupport = Partial<Pick<SlotSupport, "inputs">> &
  Pick<
    SlotSupport,
    "workerId" | "clock" | "log" | "openFiles" | "issueTaskToken" | "onUnstored"
  > & {
    /** Without it, every attempt asks for its task token. */
    readonly openedTaskTokens?: () => TaskTokens | undefined;
  };

export interface AnswerHandlers {
  readonly isApp?: boolean;
  readonly onUncacheable?: SlotHandlers["onUncacheable"];
  readonly send: (answer: SlotAnswer) => void;
  readonly abort: (entry: SentAttempt, verdict: Verdict) => void;
  /** Called when an attempt starts or stops waiting for answers. */
  readonly onWaiting: (entry: SentAttempt, isWaiting: boolean) => void;
  readonly onStall?: (entry: SentAttempt, stall: Stall | null) => void;
  readonly onWoken?: (entry: SentAttempt) => void;
  readonly onExtend?: (entry: SentAttempt, asked: Questions["extend"]) => void;
}

type HeldInputs = Map<string, Promise<LocalInput>>;

interface AttemptFileState {
  readonly files: TaskFiles;
  readonly inputs: HeldInputs;
  questions: number;
  /** Those of `inputs` that are ready, by name. */
  readonly opened: (readonly [string, LocalInput])[];
  /** The size of what the attempt has put. */
  putBytes: number;
  isOver: boolean;
}

export class FileAnswers {
  readonly #folder: string;
  readonly #support: AnswerSupport;
  readonly #handlers: AnswerHandlers;
  readonly #held = new Map<SentAttempt, AttemptFileState>();
  /** What `setup` asked for. */
  readonly #ofSlot: HeldInputs = new Map();
  /** The paths that `need` gave, and that the slot has not opened yet. */
  readonly #unread = new Map<string, SentAttempt>();
  /** The tasks of the app whose attempts have asked for a task token. */
  readonly #passUsers = new Set<string>();

  constructor(folder: string, support: AnswerSupport, handlers: AnswerHandlers) {
    this.#folder = folder;
    this.#support = support;
    this.#handlers = handlers;
  }

  /** Never rejects. */
  async answer(entry: SentAttempt | undefined, { id, question }: SlotQuestion): Promise<void> {
    if (typeof id !== "number") return;
    const { send, abort, onStall, onWoken, onExtend } = this.#handlers;
    try {
      if (question.kind === "appPass")
        return send({ kind: "answer", id, value: await this.#appPass() });
      if (!entry || entry.done) throw new Error("the attempt has ended");
      if (question.kind === "wait" && question.stall !== undefined)
        return onStall?.(entry, question.stall);
      if (question.kind === "woken") return onWoken?.(entry);
      if (question.kind === "extend") {
        onExtend?.(entry, question);
        return question.timeoutMs === null ? undefined : send({ kind: "answer", id, value: null });
      }
      if (question.kind === "overdue") return abort(entry, overdueVerdict(entry, question));
      if (question.kind === "pass")
        return send({ kind: "answer", id, value: await this.#pass(entry) });
      send({ kind: "answer", id, value: await this.#whileWaiting(entry, question) });
    } catch (error) {
      const verdict = entry && verdictOf(entry, error);
      if (verdict) abort(entry, verdict);
      send({ kind: "answer", id, refusal: refusalOf(error) });
    }
  }

  /** Signs the task tokens of attempts that will probably ask for them, which saves a round trip before the first step. */
  taskTokensAhead(sent: readonly SentAttempt[]): Answers["pass"][] | undefined {
    const passes = this.#support.openedTaskTokens?.();
    // A cached job must request its token, because that request is what keeps its result out of the cache.
    const willAsk = ({ job }: SentAttempt) => this.#passUsers.has(job.task) && !job.cache;
    if (!passes || !sent.every(willAsk)) return undefined;
    return sent.map((entry) => {
      entry.hasTaskToken = true;
      const { task, attempt } = entry.given;
      return taskTokenAnswer(
        entry,
        passes.url,
        passes.sign({ job: entry.job.number, task, attempt }),
      );
    });
  }

  read(path: string): void {
    if (this.#unread.delete(path)) void removeFiles(path, this.#support.log);
  }

  filesOf(entry: SentAttempt): TaskFiles {
    return this.#hold(entry).files;
  }

  /** Fails an attempt that may have read what a concurrent one wrote to their shared input (B12). */
  changedInputVerdict(entry: SentAttempt): Verdict | undefined {
    const opened = this.#held.size > 0 ? this.#held.get(entry)?.opened : undefined;
    const isCommand = entry.job.code.kind === "command";
    const [name] = opened?.find(([, input]) => input.hasChangedWhileShared(isCommand)) ?? [];
    if (name === undefined) return undefined;
    const reason = `its read-only input ${JSON.stringify(name)} was modified while several tasks shared it. Copy an input before you change it`;
    return { code: endReasons.error.code, reason, graceMs: 0, overSuccess: true };
  }

  /** Call this when the attempt has its outcome. A read that it began may finish, unless it was aborted. */
  ended(entry: SentAttempt): void {
    const held = this.#held.size > 0 ? this.#held.get(entry) : undefined;
    if (!held) return;
    held.isOver = true;
    if (entry.verdict) for (const [path, by] of this.#unread) if (by === entry) this.read(path);
    if (entry.verdict || held.questions === 0) this.#release(entry, held);
  }

  /** Call this when the process is gone and its results are stored. */
  close(): void {
    for (const [entry, held] of this.#held) this.#release(entry, held);
    for (const path of this.#unread.keys()) this.read(path);
    releaseAll(this.#ofSlot);
  }

  get #inputs(): SlotSupport["inputs"] {
    if (!this.#support.inputs) throw new Error("this worker has no disk");
    return this.#support.inputs;
  }

  #hold(entry: SentAttempt): AttemptFileState {
    let held = this.#held.get(entry);
    if (!held) {
      const files = this.#support.openFiles(entry.job, entry.given.task, entry.given.attempt);
      held = { files, inputs: new Map(), opened: [], questions: 0, putBytes: 0, isOver: false };
      this.#held.set(entry, held);
    }
    return held;
  }

  #release(entry: SentAttempt, held: AttemptFileState): void {
    if (!this.#held.delete(entry)) return;
    held.files.release();
    releaseAll(held.inputs);
  }

  async #whileWaiting(
    entry: SentAttempt,
    question: Exclude<Question, { kind: "appPass" | "pass" | "woken" | "extend" | "overdue" }>,
  ): Promise<Answers[keyof Answers]> {
    const held = this.#hold(entry);
    const { onUncacheable } = this.#handlers;
    if (held.questions++ === 0) this.#handlers.onWaiting(entry, true);
    try {
      switch (question.kind) {
        case "need":
          return await this.#need(entry, held, question);
        case "bytes":
          if (!held.files.read) throw new Error("this worker passes files on its disk");
          return await held.files.read(checkedFile(question.file), question.from, question.to);
        case "path":
          return await this.#path(held, question);
        case "put":
          return await this.#put(held, question);
        case "uncacheable":
          if (unstoredReasons.includes(question.why)) onUncacheable?.(entry.given, question.why);
          return null;
        case "kept":
          onUncacheable?.(entry.given, "kept");
          return (await held.files.kept(String(question.name))) ?? null;
        case "wait":
          return await this.#wait(entry, held, question);
        default:
          question satisfies never;
          throw new Error("This worker does not support the task's request: upgrade it");
      }
    } finally {
      if (--held.questions === 0) this.#handlers.onWaiting(entry, false);
      if (held.isOver) this.ended(entry);
    }
  }

  async #need(
    entry: SentAttempt,
    held: AttemptFileState,
    asked: Questions["need"],
  ): Promise<Answers["need"]> {
    const file = checkedFile(asked.file);
    const { from, to } = asked;
    if (![from, to].every(Number.isSafeInteger) || from < 0 || from > to || to > file.size) {
      throw new RangeError(`byte range ${from} to ${to} is not valid for ${file.name}`);
    }
    const path = await this.#inputs.newPath();
    try {
      const range = to - from < file.size ? { from, to } : undefined;
      const offset = await held.files.need(file, { target: path, range });
      if (!this.#held.has(entry)) throw new Error("the attempt has ended");
      this.#unread.set(path, entry);
      return { path, offset };
    } catch (error) {
      await rm(path, { force: true });
      throw error;
    }
  }

  async #put(held: AttemptFileState, asked: Questions["put"]): Promise<Answers["put"]> {
    const slot = { folder: this.#folder, log: this.#support.log };
    const put = await withSlotFile(slot, asked.path, (path) => held.files.put(path));
    held.putBytes += put.size;
    return put;
  }

  /**
   * Pauses while the disk is full. Throws `no_room` if the task needs more than half of the disk, because it is then
   * the cause, and waiting would never free space.
   */
  async #wait(
    entry: SentAttempt,
    held: AttemptFileState,
    { bytes = 0 }: Questions["wait"],
  ): Promise<null> {
    const { clock, onUnstored } = this.#support;
    const at = { job: entry.job.number, task: entry.given.task, attempt: entry.given.attempt };
    const { blocks, bsize } = await statfs(dirname(this.#folder));
    const own = held.putBytes + bytes;
    if (!(own <= (blocks * bsize) / 2)) {
      const message = `The worker's disk is full, and this task's ${sizeText(own)} would use more than half of it.`;
      throw new SkeinError("no_room", message, { hint: "Use a worker with a larger disk." });
    }
    onUnstored(at, "its worker's disk is full");
    await new Promise<void>((resolve) => clock.after(1.5 * waitsRetryMs, resolve));
    onUnstored(at, undefined);
    return null;
  }

  async #pass(entry: SentAttempt): Promise<Answers["pass"]> {
    const { job, given } = entry;
    this.#handlers.onUncacheable?.(given, "skein");
    entry.hasTaskToken = true;
    if (job.code.kind === "app") this.#passUsers.add(job.task);
    const { task, attempt } = given;
    const issued = await this.#support.issueTaskToken({ job: job.number, task, attempt });
    const { SKEIN_URL: url, SKEIN_TOKEN: token } = issued;
    if (url !== undefined && token !== undefined) return taskTokenAnswer(entry, url, token);
    throw new SkeinError("unreachable", "This worker has not reached a master yet.");
  }

  /** A bundle or a command is a submitter's code, and must not act as the app. */
  async #appPass(): Promise<Answers["appPass"]> {
    const { issueTaskToken, workerId } = this.#support;
    const issued = this.#handlers.isApp && (await issueTaskToken(appTaskTokenClaims(workerId)));
    const { SKEIN_URL: url, SKEIN_TOKEN: token } = issued || {};
    if (url !== undefined && token !== undefined) return { url, token };
    throw new Error("this slot cannot have the task token of an app");
  }

  async #path(held: AttemptFileState, asked: Questions["path"]): Promise<string> {
    const file = checkedFile({ ...asked.file, mode: asked.mode });
    const key = inputKey(file);
    const inputs = asked.until === "slot" ? this.#ofSlot : held.inputs;
    const isNew = !inputs.has(key) && inputs === held.inputs;
    const input = inputs.get(key) ?? this.#inputs.open(file, held.files);
    inputs.set(key, input);
    try {
      const opened = await input;
      if (isNew) held.opened.push([file.name, opened]);
      return opened.path;
    } catch (error) {
      inputs.delete(key);
      throw error;
    }
  }
}

function taskTokenAnswer({ job, given }: SentAttempt, url: string, token: string): Answers["pass"] {
  const bundle = job.code.kind === "function" ? job.code.bundle : undefined;
  // A later order for the same job replaces its descriptor.
  const { fresh } = given.job;
  const freshWall = fresh?.fence === given.fence && given.attempt === 1 ? fresh.wall : undefined;
  return { url, token, bundle, environment: job.environment, freshWall };
}

/** A hash or a name from a slot becomes part of a path only after this check. */
export function checkedFile(said: Pick<FileRef, "hash" | "size" | "mode">): FileRef {
  const file = fileOf({ $skein: "File", ...said });
  if (file && isFileName(file.name)) return file;
  throw new TypeError("a stored file has an invalid hash, size or name");
}

function releaseAll(inputs: HeldInputs): void {
  for (const input of inputs.values()) {
    // The question that asked for an input has reported its failure.
    input.then((opened) => opened.release()).catch(() => {});
  }
  inputs.clear();
}

function verdictOf({ job }: SentAttempt, error: unknown): Verdict | undefined {
  if (!(error instanceof NoInputError || error instanceof GoneError)) return undefined;
  const verdict = { reason: error.message, graceMs: job.killGraceMs, overSuccess: true };
  return error instanceof NoInputError
    ? { ...verdict, code: endReasons.noInput.code, hash: error.hash }
    : { ...verdict, code: endReasons.payloadGone.code };
}

/** A task can write to the pipe too, so only the end reasons that it could cause by throwing are accepted. */
function overdueVerdict({ job }: SentAttempt, { code, error }: Questions["overdue"]): Verdict {
  const reason = code === endReasons.finalError.code ? endReasons.finalError : endReasons.error;
  const { stepRetry } = error;
  const checked = { ...(stepRetry && { stepRetry }), ...toTaskError(error) };
  const how = { graceMs: job.killGraceMs, overSuccess: true };
  return { code: reason.code, reason: checked.message, error: checked, ...how };
}

function refusalOf(error: unknown): Refusal {
  const { name, message, hint } = toTaskError(error);
  const code = error instanceof SkeinError && { code: error.code };
  const final = isFinalError(error, []) && ({ final: true } as const);
  return { name, message, ...(hint !== undefined && { hint }), ...code, ...final };
}
