// The etcd engine, for masters on several machines. The journal survives the loss of any one machine.
//
//     append, read, head, trim ──▶ etcd/store.ts ──▶ etcd/client.ts ──▶ one member, over HTTP/2
//     follow ──▶ etcd/watch.ts ───────────────────────────┘
//
// This file maps etcd's responses to the journal contract. See `etcd/store.ts` for the transactions,
// `etcd/keys.ts` for the keys, `etcd/preflight.ts` for the startup checks, and `docs/reference/etcd.md` for operations.
//
// - An append without a response is `unknown`, because etcd may have applied it or may still do so (J3).
// - etcd stores the write that crosses its quota but still reports an error. An out-of-space refusal is
//   therefore only trusted after a read shows that our batch is absent.
// - A temporary failure is `EngineUnavailable`, never a halt.

import { asError } from "../lib/as-error.ts";
import { systemClock, type Clock } from "../lib/clock.ts";
import { checkJournalId, newJournalId } from "./batch.ts";
import { checkExpected, foreignJournal, verifyByReading } from "./chain.ts";
import { EtcdClient } from "./etcd/client.ts";
import { hiddenLeader } from "./etcd/dial.ts";
import { checkNotEnded } from "./etcd/end.ts";
import { corruptCluster, EtcdRefusal } from "./etcd/errors.ts";
import { FileWatch } from "./etcd/file-watch.ts";
import { decodeId, encodeId, firstHead, JournalKeys } from "./etcd/keys.ts";
import { readMetrics } from "./etcd/metrics.ts";
import { isAbsent, methods, opPut, opRange, txn, txnAnswer } from "./etcd/messages.ts";
import { refusedAtOpening, survey, type EtcdSettings } from "./etcd/preflight.ts";
import { EtcdStore } from "./etcd/store.ts";
import { etcdLogins } from "./etcd/url.ts";
import { followKey } from "./etcd/watch.ts";
import { JournalHalt } from "./halt.ts";
import { readBytesDefault, type AppendResult, type Head, type Journal } from "./journal.ts";
import type {
  EncodedBatch,
  EngineWarning,
  Identity,
  JournalUsage,
  RefusalCode,
  StoredBatch,
} from "./journal.ts";
import type { UrlSource } from "./logins.ts";
import { EngineUnavailable } from "./unavailable.ts";

export interface EtcdJournalOptions {
  /** Like "etcd://a:2379,b:2379,c:2379/skein"; see `etcd/url.ts`. */
  readonly url: string;
  /** Where to read the URL again for each login. */
  readonly urlSource?: UrlSource | undefined;
  /** The id to assign to a new journal, or the id that an existing journal must have. */
  readonly journalId?: string;
  /** Lowers the quota that `usage` reports. etcd only enforces its own quota. */
  readonly bytesMax?: number;
  /** Defaults to the system's clock. */
  readonly clock?: Clock;
  /** The timeout for every call except compaction. Default: 2 s. */
  readonly callMs?: number;
}

/** etcd accepts requests up to 1.5 MiB by default. This leaves 128 KiB for keys, head and envelope. */
const batchBytesMax = 1_408 * 1024;
/**
 * A quarter of SQLite's: every inline byte crosses the network to each member, is written twice there
 * (log and database), and counts towards a quota of 2 GiB. A batch of 64 KiB still holds 16 of them.
 */
const inlineBytesMax = 4 * 1024;
/** Allowance for the rest of the transaction when the preflight probes the request size limit. */
const requestRoom = 1024;

/** Rejects with a halt if this etcd cannot store the journal, or with `EngineUnavailable` if no member responds. */
export async function openEtcdJournal(options: EtcdJournalOptions): Promise<EtcdJournal> {
  const { url, clock = systemClock, journalId: wanted, callMs } = options;
  if (wanted !== undefined) checkJournalId(wanted);
  const logins = etcdLogins(url, options.urlSource);
  const client = new EtcdClient({ logins, clock, ...(callMs !== undefined && { callMs }) });
  const { config } = client;
  try {
    const settings = await survey(client, batchBytesMax + requestRoom);
    const journalId = await findOrCreate(client, wanted);
    if (wanted !== undefined && wanted !== journalId) throw foreignJournal(wanted, journalId);
    const bytesMax = options.bytesMax ?? Number.MAX_SAFE_INTEGER;
    return new EtcdJournal({ client, clock, settings, journalId, bytesMax });
  } catch (error) {
    client.close(closed(config.prefix));
    throw error instanceof EtcdRefusal ? refusedAtOpening(error, config) : error;
  }
}

/** Runs the preflight and lends a client to `work`. Unlike opening, this creates no journal. */
export async function withEtcd<T>(
  url: string,
  work: (client: EtcdClient, settings: EtcdSettings) => Promise<T>,
): Promise<T> {
  const client = new EtcdClient({ logins: etcdLogins(url), clock: systemClock });
  const { config } = client;
  try {
    return await work(client, await survey(client, batchBytesMax + requestRoom));
  } catch (error) {
    throw error instanceof EtcdRefusal ? refusedAtOpening(error, config) : error;
  } finally {
    client.close(closed(config.prefix));
  }
}

/** Returns the id of the journal under the prefix. Creates the journal if the prefix is empty. */
async function findOrCreate(client: EtcdClient, wanted: string | undefined): Promise<string> {
  const keys = new JournalKeys(client.config.prefix);
  const [from, end] = keys.all;
  const probe = [
    opRange({ key: keys.journal }),
    opRange({ key: from, end, keysOnly: true, limit: 1 }),
  ];
  // Read first. Over its quota, etcd refuses every transaction that might write, but a master must still be
  // able to start, because its trims free space.
  const before = await client.call(methods.txn, txn({ success: probe }), { linear: "read" });
  const found = journalIn(before, keys);
  if (found !== undefined) return found;
  const create = txn({
    compare: [isAbsent(from, end)],
    success: [
      opPut(keys.journal, encodeId(wanted ?? newJournalId())),
      opPut(keys.head, firstHead),
      opRange({ key: keys.journal }),
    ],
    failure: probe,
  });
  const made = journalIn(await client.call(methods.txn, create, { linear: "write" }), keys);
  if (made !== undefined) return made;
  throw new EngineUnavailable(`etcd neither created nor found a journal under ${from}`);
}

/** Returns the journal id, or undefined if the prefix is empty. Halts if the prefix holds other data. */
function journalIn(answer: Buffer, keys: JournalKeys): string | undefined {
  const values = txnAnswer(answer).ranges.flatMap((range) => range.values);
  const mark = values.find(({ key }) => key.equals(Buffer.from(keys.journal)));
  const found = mark && decodeId(mark.value);
  if (found !== undefined) return found;
  if (mark) checkNotEnded(mark.value);
  const other = values[0]?.key.toString();
  if (other === undefined) return undefined;
  throw new JournalHalt("foreign_journal", {
    what: `cannot create a journal under ${keys.all[0]} in etcd`,
    why: `the prefix contains other data (${other})`,
    todo: "Give this cluster its own prefix",
  });
}

interface Parts {
  readonly client: EtcdClient;
  readonly clock: Clock;
  readonly settings: EtcdSettings;
  readonly journalId: string;
  readonly bytesMax: number;
}

export class EtcdJournal implements Journal {
  readonly engine = "etcd";
  readonly batchBytesMax = batchBytesMax;
  readonly inlineBytesMax = inlineBytesMax;
  readonly journalId: string;
  /** The preflight's findings, for the log. */
  readonly settings: EtcdSettings;
  readonly #parts: Parts;
  readonly #store: EtcdStore;
  readonly #files: FileWatch;
  readonly #follows = new Set<() => void>();
  /** Why the last trim could not free what it deleted; the next one tries again. */
  #compactFailure: Error | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.journalId = parts.journalId;
    this.settings = parts.settings;
    this.#store = new EtcdStore(parts.client, parts.journalId);
    this.#files = new FileWatch(parts.client, parts.clock);
  }

  get notes(): readonly string[] {
    const why = this.#compactFailure?.message;
    if (why === undefined) return this.settings.notes;
    const failure = `etcd failed to free the space from the last trim: ${why}. The next trim will retry.`;
    return [...this.settings.notes, failure];
  }

  get warnings(): readonly EngineWarning[] {
    const { failure } = this;
    const refused = failure ? [{ kind: "refused", ...failure } as const] : [];
    return [...refused, ...this.#files.warnings, ...this.#parts.client.logins.warnings()];
  }

  get failure(): Journal["failure"] {
    const { loginRefusal, logins } = this.#parts.client;
    if (!loginRefusal) return undefined;
    const todo = `Check the user and the password in the URL. ${logins.advice}`;
    return { text: `etcd refuses this master's login: ${loginRefusal.message}.`, todo };
  }

  get silentMembers(): readonly string[] {
    return this.#files.silent;
  }

  members(): number | undefined {
    const { members } = this.settings;
    return members === 0 ? undefined : members;
  }

  /** It cannot change, because the client halts at a response from another cluster. */
  async identity(): Promise<Identity> {
    return { etcd: this.settings.clusterId };
  }

  async append(expected: number, batch: EncodedBatch): Promise<AppendResult> {
    checkExpected(expected, batch);
    const { bytes, journalId } = batch;
    if (journalId !== this.journalId) throw foreignJournal(this.journalId, journalId);
    if (bytes.length > batchBytesMax) {
      const why = `a batch of ${bytes.length} bytes is larger than ${batchBytesMax}`;
      return refused("too_large", why);
    }
    try {
      return await this.#store.append(batch);
    } catch (error) {
      if (error instanceof JournalHalt) throw error;
      if (error instanceof EtcdRefusal) return this.#refusal(batch, error);
      return { kind: "unknown", cause: asError(error) };
    }
  }

  read(index: number): Promise<StoredBatch | undefined> {
    return answered(this.#store.read(index));
  }

  readAfter(index: number, limitBytes: number = readBytesDefault): Promise<StoredBatch[]> {
    return answered(this.#store.readAfter(index, limitBytes));
  }

  head(): Promise<Head> {
    return answered(this.#store.head());
  }

  trimmed(): Promise<number> {
    return answered(this.#store.trimmed());
  }

  /** Also compacts etcd, because deleting keys alone frees no space. */
  async trim(below: number): Promise<void> {
    const revision = await answered(this.#store.trim(below));
    if (revision === undefined) return;
    this.#compactFailure = await this.#store.compact(revision);
  }

  async usage(): Promise<JournalUsage> {
    const { client } = this.#parts;
    const status = await answered(client.status());
    const corrupt = status.errors.find((one) => one.includes("CORRUPT"));
    if (corrupt !== undefined) throw corruptCluster(corrupt);
    const inUse = status.leader === hiddenLeader ? await this.#usedBytes() : status.bytesInUse;
    const quota = status.quota || this.settings.quotaBytes;
    await this.#files.poll(status, quota);
    const bytesMax = Math.min(quota, this.#parts.bytesMax);
    // While the alarm is raised, etcd refuses writes even if space was freed, so it counts as full.
    const isFull = status.errors.some((one) => one.includes("NOSPACE"));
    const bytes = isFull ? Math.max(inUse, bytesMax) : inUse;
    return { bytes, bytesMax, diskFree: Number.MAX_SAFE_INTEGER };
  }

  verify(from?: number): Promise<void> {
    return verifyByReading(this, from);
  }

  follow(notify: () => void): () => void {
    const { client, clock } = this.#parts;
    const { head } = new JournalKeys(client.config.prefix);
    const end = followKey(client, { key: head, clock, notify });
    this.#follows.add(end);
    return () => {
      this.#follows.delete(end);
      end();
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const end of this.#follows) end();
    this.#follows.clear();
    const { client } = this.#parts;
    client.close(closed(client.config.prefix));
  }

  /** The fallback if this user may not read the status. The preflight checked that the metrics are readable. */
  async #usedBytes(): Promise<number> {
    const { client } = this.#parts;
    const metrics = client.endpoint && (await readMetrics(client.endpoint, client.config));
    if (metrics && metrics.bytesInUse !== undefined) return metrics.bytesInUse;
    throw new EngineUnavailable("etcd does not report its usage: /metrics cannot be read");
  }

  async #refusal(batch: EncodedBatch, refusal: EtcdRefusal): Promise<AppendResult> {
    const why = refusal.message;
    switch (refusal.kind) {
      case "no_space":
        return this.#withoutSpace(batch, refusal);
      case "too_large":
        return refused("too_large", why);
      case "forbidden":
      case "token":
        return refused("forbidden", why);
      case "compacted":
      case "no_users":
      case "other":
        return { kind: "unknown", cause: refusal };
      default:
        return refusal.kind satisfies never;
    }
  }

  /** Checks whether the batch was stored despite the quota error. etcd has responded, so the read is final. */
  async #withoutSpace({ index, batchId }: EncodedBatch, cause: Error): Promise<AppendResult> {
    try {
      const stored = await this.#store.read(index);
      if (stored?.batchId === batchId) return { kind: "appended" };
      return stored ? { kind: "conflict" } : refused("no_space", cause.message);
    } catch (error) {
      if (error instanceof JournalHalt) throw error;
      return { kind: "unknown", cause: asError(error) };
    }
  }
}

/** Turns every error except a halt into `EngineUnavailable`. */
async function answered<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof JournalHalt || error instanceof EngineUnavailable) throw error;
    const { message } = asError(error);
    throw new EngineUnavailable(`failed to read the journal from etcd: ${message}`, {
      cause: error,
    });
  }
}

function refused(code: RefusalCode, why: string): AppendResult {
  return { kind: "refused", code, why };
}

function closed(prefix: string): JournalHalt {
  return new JournalHalt("engine_failed", {
    what: `the journal at ${prefix} in etcd is closed`,
    why: "its owner closed it",
    todo: "Reopen it",
  });
}
