// Owns the two threads of a SQLite journal, each with one connection, and recovers from deleted files.
//
// - The first `fsync_failed` or `engine_failed` halt stops the whole journal.
// - If the WAL or its index is deleted, the WAL is checkpointed and both connections are reopened.
//   Acknowledged batches are only lost if every process that has the journal open dies in the second before
//   this is noticed.
// - Reopening must wait until other processes have closed the journal. Masters that are not appending close
//   first. Meanwhile the appending master continues, and checkpoints each append before acknowledging it.
// - A deleted or moved database is a halt. Its contents are first saved next to the original path.

import { realpath } from "node:fs/promises";
import { delay } from "../../lib/abort.ts";
import type { Clock } from "../../lib/clock.ts";
import { programOf } from "../../lib/proc.ts";
import { ThreadCaller, type ArgsOf, type ResultOf } from "../../lib/thread-calls.ts";
import { startThread } from "../../lib/thread.ts";
import { JournalHalt } from "../halt.ts";
import type { AppendResult, EncodedBatch, EngineWarning } from "../journal.ts";
import {
  decodeJournalError,
  unanswered,
  type JournalCalls,
  type JournalFailure,
  type OpenAsk,
  type Opened,
} from "./calls.ts";
import { filesAt, othersAt, removeReplacements, type JournalFiles } from "./files.ts";
import { EngineUnavailable } from "../unavailable.ts";
import { Reader } from "./reader.ts";
import { Writer } from "./writer.ts";

/** How long most calls may take. */
export const callMs = 60_000;
/** Effectively no limit, for trimming, verifying or copying a large journal. */
const longMs = 2 ** 31 - 1;
const limitsMs: Partial<Record<Method, number>> = {
  trim: longMs,
  verify: longMs,
  save: longMs,
};
/** A master that has appended within this time is the leader or is about to be. */
const appendsMs = 5_000;
/** Reads do not queue behind an append that has taken this long (J8). */
const stalledMs = 250;
const againMs = 200;
/** How long the warning about deleted files remains after the recovery. */
const toldMs = 600_000;

type Method = Exclude<keyof JournalCalls, "join" | "begin" | "append" | "serveMailbox">;
type Thread = ThreadCaller<JournalCalls, JournalFailure>;

interface Threads {
  readonly writer: Writer;
  readonly reader: Reader<Thread>;
  readonly opened: Opened;
  readonly files: JournalFiles;
}

export class SqliteThreads {
  readonly #ask: OpenAsk;
  readonly #clock: Clock;
  #threads: Threads;
  #underWay = 0;
  #onIdle = () => {};
  /** Set while the connections are being reopened. */
  #away: EngineUnavailable | undefined;
  #stopped: JournalHalt | undefined;
  #renewal: Promise<void> | undefined;
  #appendedAt = -Infinity;
  /** The last append met a conflict, so this master must catch up before it appends again. */
  #isBehind = false;
  /** The start of the oldest append without a response. A timeout does not end it. */
  #unansweredSince = Infinity;
  /** The names of deleted files, and when they were restored. Undefined if none were deleted. */
  #deleted: { readonly names: string; readonly backAt: number | undefined } | undefined;

  static async open(ask: OpenAsk, clock: Clock): Promise<SqliteThreads> {
    const threads = await openThreads(ask, clock);
    return new SqliteThreads({ ...ask, journalId: threads.opened.journalId }, clock, threads);
  }

  private constructor(ask: OpenAsk, clock: Clock, threads: Threads) {
    this.#ask = ask;
    this.#clock = clock;
    this.#threads = threads;
  }

  get opened(): Opened {
    return this.#threads.opened;
  }

  async append(batch: EncodedBatch): Promise<AppendResult> {
    this.#enter();
    try {
      this.#unansweredSince = Math.min(this.#unansweredSince, this.#clock.now());
      const result = await this.#threads.writer.append(batch);
      this.#unansweredSince = Infinity;
      this.#appendedAt = this.#clock.now();
      this.#isBehind = result.kind === "conflict";
      // While the WAL is deleted, an append is only durable after a checkpoint.
      if (this.#deleted && this.#deleted.backAt === undefined) await this.#send("copyLog");
      return result;
    } catch (error) {
      this.#stopIfFatal(error);
      throw error;
    } finally {
      this.#leave();
    }
  }

  async call<K extends Method>(
    method: K,
    ...args: ArgsOf<JournalCalls[K]>
  ): Promise<ResultOf<JournalCalls[K]>> {
    this.#enter();
    try {
      return await this.#send(method, ...args);
    } finally {
      this.#leave();
    }
  }

  /** Checks that all files are still in place. Halts if the database is not. */
  async poll(): Promise<void> {
    if (this.#away || this.#stopped) return;
    const { files } = this.#threads;
    const found = await filesAt(this.#ask.path);
    if (found.database !== files.database) throw await this.#lost(found.database !== undefined);
    const gone = [
      ...(found.log === files.log ? [] : ["journal.db-wal"]),
      ...(found.index === files.index ? [] : ["journal.db-shm"]),
    ];
    if (gone.length === 0) return;
    this.#deleted = { names: gone.join(" and "), backAt: undefined };
    this.#renewal ??= this.#renew().finally(() => {
      this.#renewal = undefined;
    });
    await this.#renewal;
  }

  get warnings(): readonly EngineWarning[] {
    if (!this.#deleted) return [];
    const { names, backAt } = this.#deleted;
    const what = `${names} was deleted or replaced while this master was using it.`;
    if (backAt === undefined) return [stillDeleted(what, this.#ask.path)];
    if (this.#clock.now() - backAt > toldMs) return [];
    const text = `${what} All of its data was saved.`;
    const todo = "Do not touch the files next to journal.db: they are part of the journal.";
    return [{ kind: "files_restored", text, todo }];
  }

  async close(reason: JournalHalt): Promise<void> {
    this.#stopped ??= reason;
    await this.#renewal;
    await closeThreads(this.#threads);
  }

  async #send<K extends Method>(
    method: K,
    ...args: ArgsOf<JournalCalls[K]>
  ): Promise<ResultOf<JournalCalls[K]>> {
    const { writer, reader } = this.#threads;
    const call = (thread: Thread | Writer = writer) =>
      thread.callWithin(limitsMs[method] ?? callMs, method, ...args);
    try {
      return await (this.#isForReader(method) ? reader.use(call) : call());
    } catch (error) {
      this.#stopIfFatal(error);
      throw error;
    }
  }

  /** Unless it is stalled, the writer takes all short calls, and the long reads of a master that is starting or following. */
  #isForReader(method: Method): boolean {
    if (writerMethods.has(method)) return false;
    if (this.#clock.now() - this.#unansweredSince >= stalledMs) return true;
    // These stay on one thread, because SQLite skips a checkpoint while another one runs.
    if (method === "copyLog") return true;
    return (method === "readAfter" || method === "verify") && this.#isAppending && !this.#isBehind;
  }

  get #isAppending(): boolean {
    return this.#clock.now() - this.#appendedAt < appendsMs;
  }

  #enter(): void {
    const failure = this.#stopped ?? this.#away;
    if (failure) throw failure;
    this.#underWay++;
  }

  #leave(): void {
    this.#underWay--;
    if (this.#underWay === 0) this.#onIdle();
  }

  #stopIfFatal(error: unknown): void {
    if (error instanceof JournalHalt && stopping.has(error.kind)) this.#stopped ??= error;
  }

  /** Reopens the connections. If that is not possible yet, the next `poll` retries. */
  async #renew(): Promise<void> {
    const names = this.#deleted?.names ?? "";
    const isAlone = othersAt(this.#ask.path)?.length === 0;
    if (this.#isAppending && !isAlone) return void (await this.#send("copyLog"));
    this.#away = new EngineUnavailable(`${names} was deleted; reopening the journal`);
    try {
      if (this.#underWay > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
      const { restBytes } = await this.#send("copyLog");
      // A reader blocked part of the checkpoint. Closing now would lose that part.
      if (restBytes > 0) return;
      await removeReplacements(this.#ask.path, this.#threads.files);
      await closeThreads(this.#threads);
      const threads = await this.#openAgain();
      if (!threads) return;
      this.#threads = threads;
      this.#deleted = { names, backAt: this.#clock.now() };
    } finally {
      this.#away = undefined;
    }
  }

  async #openAgain(): Promise<Threads | undefined> {
    while (!this.#stopped) {
      try {
        return await openThreads(this.#ask, this.#clock);
      } catch (error) {
        if (error instanceof JournalHalt) this.#stopped ??= error;
        else if (!(error instanceof EngineUnavailable)) throw error;
        await delay(againMs);
      }
    }
    return undefined;
  }

  /** Saves the contents of a deleted or replaced database, and stops the journal. */
  async #lost(isReplaced: boolean): Promise<JournalHalt> {
    const { path } = this.#ask;
    this.#away = new EngineUnavailable(`${path} is missing; saving its contents`);
    const saved = `${path}.saved`;
    const isSaved = await this.#send("save", saved).then(
      () => true,
      () => false,
    );
    const todo = isSaved
      ? `Restore it, or use the saved copy: mv ${saved} ${path}. Then restart this master, and run \`skein journal acknowledge\` if it reports lost commits`
      : "Restore it, then restart this master";
    this.#stopped ??= new JournalHalt("engine_failed", {
      what: `the journal at ${path} is no longer the file that was opened`,
      why: isReplaced ? "it was replaced by another file" : "it was deleted or moved",
      todo,
    });
    return this.#stopped;
  }
}

function stillDeleted(what: string, path: string): EngineWarning {
  const others = othersAt(path)?.map((pid) => `${programOf(pid) ?? "unknown"}, pid ${pid}`) ?? [];
  const who = others.join("; ") || `see fuser -v ${path}`;
  return {
    kind: "files_deleted",
    text: `${what} It will be recreated once every process has closed the journal.`,
    todo: `Masters do so automatically within seconds; stop any other process (${who}).`,
  };
}

const writerMethods: ReadonlySet<Method> = new Set<Method>(["head", "trim", "startOver"]);
const stopping: ReadonlySet<string> = new Set(["fsync_failed", "engine_failed"]);

async function openThreads(ask: OpenAsk, clock: Clock): Promise<Threads> {
  const writer = new Writer(startJournalThread("journal", clock), clock);
  try {
    const opened = await writer.callWithin(callMs, "open", ask);
    const files = await filesAt(ask.path);
    const open = () => openReader(clock, ask, opened, files);
    return { writer, reader: new Reader({ open, close: closeThread, clock }), opened, files };
  } catch (error) {
    await closeThread(writer);
    throw error;
  }
}

async function openReader(
  clock: Clock,
  ...args: ArgsOf<JournalCalls["join"]>
): Promise<Thread | undefined> {
  let thread: Thread | undefined;
  try {
    thread = startJournalThread("journal-reads", clock);
    await thread.callWithin(callMs, "join", ...args);
    return thread;
  } catch {
    // A file was deleted, or the process is out of threads or descriptors. The writer's connection still works, so
    // it takes the call, and reports any fault of the journal itself.
    if (thread) await closeThread(thread);
    return undefined;
  }
}

export function startJournalThread(name: string, clock: Clock): Thread {
  // The path must also resolve from conformance/child.ts, whose bundle includes this file (lib/thread.ts).
  const thread = startThread(new URL("../sqlite/journal-thread.ts", import.meta.url), { name });
  return new ThreadCaller(thread, {
    clock,
    decodeError: decodeJournalError,
    timeoutError: unanswered,
    onDeath: (cause) =>
      new JournalHalt("engine_failed", {
        what: "the SQLite journal thread has exited",
        why: cause.message,
        todo: "Reopen the journal; it contains every acknowledged batch",
        cause,
      }),
  });
}

async function closeThreads({ writer, reader }: Threads): Promise<void> {
  await reader[Symbol.asyncDispose]();
  await closeThread(writer);
}

export async function closeThread(thread: Thread | Writer): Promise<void> {
  await thread.callWithin(callMs, "close").catch(() => {
    // The thread is dead or stuck. Terminating it is safe, because acknowledged batches are on disk.
  });
  await thread[Symbol.asyncDispose]();
}

/** The path of the WAL index, which holds SQLite's locks. SQLite resolves symlinks first. */
export async function indexOf(path: string): Promise<string> {
  return `${await realpath(path)}-shm`;
}
