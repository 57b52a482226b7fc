// The PostgreSQL engine, for masters whose machines and disks may all vanish.
//
//     append, read, head, trim ──▶ postgres/batches.ts ──▶ postgres/connections.ts ──▶ the primary
//
// - An append without a clean response is `unknown` (J3). Its row may then be visible although no synchronous
//   standby has it. So the writer is shown that batch only after a later write, the barrier, has committed.
//   Another master may follow it earlier, but must commit its own election before it acknowledges anything.
// - There is no `follow`, because LISTEN does not work through a pooler.

import { systemClock, type Clock } from "../lib/clock.ts";
import { checkJournalId, decodeBatch, newJournalId } from "./batch.ts";
import { checkExpected, checkExtends, checkNext, foreignJournal, gap } from "./chain.ts";
import { headWentBack, trimmedAway, verifyByReading } from "./chain.ts";
import { readBytesDefault, type AppendResult, type Head, type Journal } from "./journal.ts";
import type {
  EncodedBatch,
  EngineWarning,
  Identity,
  JournalUsage,
  StoredBatch,
} from "./journal.ts";
import { Logins, type UrlSource } from "./logins.ts";
import {
  batchesBytes,
  deleteSlice,
  insertBatch,
  passBarrier,
  probeAppend,
} from "./postgres/batches.ts";
import { renewalBytesMax, selectEnds, selectPage, selectShortPage } from "./postgres/batches.ts";
import type { JournalBounds, Page } from "./postgres/batches.ts";
import { connect } from "./postgres/connections.ts";
import type { Database } from "./postgres/database.ts";
import { DatabaseFailure, unusable } from "./postgres/errors.ts";
import { Failures } from "./postgres/failures.ts";
import { readIdentity } from "./postgres/identity.ts";
import { createJournal, findJournal } from "./postgres/layout.ts";
import { preflight } from "./postgres/preflight.ts";
import { sql } from "./postgres/sql.ts";
import { changeOfConfig, parsePostgresUrl } from "./postgres/url.ts";
import { EngineUnavailable } from "./unavailable.ts";

export interface PostgresJournalOptions {
  /** Like "postgres://user:password@host:5432/database?sslmode=require". */
  readonly url: string;
  /** Where to read the URL again for each login. */
  readonly urlSource?: UrlSource | undefined;
  /** The id to assign to a new journal, or the id that an existing journal must have. */
  readonly journalId?: string;
  /** The quota that `usage` reports. The engine does not enforce it. */
  readonly bytesMax?: number;
  /** Defaults to the system's clock. */
  readonly clock?: Clock;
}

/** Rejects with a halt if this database cannot hold this journal, with `EngineUnavailable` if it is away. */
export function openPostgresJournal(options: PostgresJournalOptions): Promise<Journal> {
  const { journalId: wanted, bytesMax = Number.MAX_SAFE_INTEGER } = options;
  return withDatabase(options, async (database, notes) => {
    if (wanted !== undefined) checkJournalId(wanted);
    let journalId = await findJournal(database);
    if (journalId === undefined) await createJournal(database, wanted ?? newJournalId());
    journalId ??= await findJournal(database);
    if (journalId === undefined) throw new EngineUnavailable("the new journal has disappeared");
    if (wanted !== undefined && wanted !== journalId) throw foreignJournal(wanted, journalId);
    return new PostgresJournal(database, journalId, notes, bytesMax);
  });
}

/** Runs the preflight and lends the database to `work`. Unlike opening, this creates no journal. */
export function withPostgres<T>(url: string, work: (database: Database) => Promise<T>): Promise<T> {
  return withDatabase({ url }, async (database) => {
    await using lent = database;
    return await work(lent);
  });
}

async function withDatabase<T>(
  { url, urlSource: source, clock = systemClock }: PostgresJournalOptions,
  work: (database: Database, notes: string[]) => Promise<T>,
): Promise<T> {
  const logins = new Logins({ url, source, parse: parsePostgresUrl, changeOf: changeOfConfig });
  const { config } = logins.first;
  const database = connect(logins, clock);
  try {
    return await work(database, await preflight(database, config.trustsDurability));
  } catch (error) {
    await database[Symbol.asyncDispose]();
    const isLasting = error instanceof DatabaseFailure && error.kind === "refused";
    throw isLasting ? unusable(config.address, error.why, error.todo) : error;
  }
}

const probeMs = 500;

class PostgresJournal implements Journal {
  readonly engine = "postgres";
  readonly batchBytesMax = 4 * 1024 * 1024;
  readonly inlineBytesMax = 16 * 1024;
  readonly journalId: string;
  readonly database: Database;
  readonly notes: readonly string[];
  readonly #bytesMax: number;
  /** The highest index that the database has shown. */
  #seen = 0;
  /** The index of the last append whose outcome is unknown, until the batch there is known to be durable. */
  #inDoubtIndex: number | undefined;
  /** The latest append. A candidate's poll may see its row before its response has come. */
  #sent: { readonly hash: string; readonly result: Promise<AppendResult> } | undefined;
  /** The last batch that was read, if it was small and came alone. The next one is probably a renewal too. */
  #renewal: StoredBatch | undefined;
  readonly #failures: Failures;
  #probedAt = -Infinity;

  constructor(database: Database, journalId: string, notes: string[], bytesMax: number) {
    this.database = database;
    this.journalId = journalId;
    this.notes = notes;
    this.#bytesMax = bytesMax;
    this.#failures = new Failures(database);
  }

  get warnings(): readonly EngineWarning[] {
    return [...this.#failures.warnings, ...this.database.warnings];
  }

  get highestHead(): number {
    return this.#seen;
  }

  get connects(): number {
    return this.database.connects;
  }

  get failure(): Journal["failure"] {
    return this.#failures.failure;
  }

  get refusal(): Journal["refusal"] {
    return this.#failures.refusal;
  }

  async append(expected: number, batch: EncodedBatch): Promise<AppendResult> {
    checkExpected(expected, batch);
    const { bytes, journalId, hash } = batch;
    if (journalId !== this.journalId) throw foreignJournal(this.journalId, journalId);
    if (bytes.length > this.batchBytesMax) {
      const why = `a batch of ${bytes.length} bytes is larger than ${this.batchBytesMax}`;
      return { kind: "refused", code: "too_large", why };
    }
    this.#sent = { hash, result: this.#insert(batch) };
    return await this.#sent.result;
  }

  /**
   * A standby does not open this connection at its start. It could die unnoticed in a failover of the database, and the
   * election would then wait for a timeout.
   */
  prepareAppend(): void {
    this.database.prepareAppend().catch(() => {
      // The append connects again, and reports its own failure.
    });
  }

  async #insert(batch: EncodedBatch): Promise<AppendResult> {
    const { journalId, index } = batch;
    try {
      if (await this.#failures.noting("append", insertBatch(this.database, batch))) {
        this.#seen = Math.max(this.#seen, index);
        if (index >= (this.#inDoubtIndex ?? 0)) this.#inDoubtIndex = undefined;
        return { kind: "appended" };
      }
      checkExtends(journalId, await this.#ends(), batch);
      return { kind: "conflict" };
    } catch (cause) {
      if (!(cause instanceof DatabaseFailure)) throw cause;
      if (cause.kind !== "away") {
        const code = cause.kind === "full" ? "no_space" : "forbidden";
        const { text, todo } = this.#failures.wordsOf(cause);
        return { kind: "refused", code, why: `${text} ${todo}` };
      }
      this.#inDoubtIndex = Math.max(index, this.#inDoubtIndex ?? 0);
      return { kind: "unknown", cause };
    }
  }

  async read(index: number): Promise<StoredBatch | undefined> {
    return (await this.#page(index - 1, 0)).batches[0];
  }

  async readAfter(index: number, limitBytes = readBytesDefault): Promise<StoredBatch[]> {
    // A larger page could outlast the timeout at every try.
    const { trimmed, batches } = await this.#page(index, Math.min(limitBytes, readBytesDefault));
    if (index < trimmed) throw trimmedAway(index + 1, trimmed);
    return batches;
  }

  async head(): Promise<Head> {
    const { index, term, hash, batchId, isReadOnly } = await this.#ends().catch(async (error) => {
      if (this.#failures.isRefused) await this.#probe();
      throw error;
    });
    if (isReadOnly || this.#failures.isRefused) await this.#probe();
    return { index, term, hash, batchId };
  }

  /**
   * Checks whether appends are refused, for a leader that is idle or has stopped trying. It must use the connection for
   * appends, because another open session may still work with a password or a setting that has changed since.
   */
  async #probe(): Promise<void> {
    if (systemClock.now() - this.#probedAt < probeMs) return;
    this.#probedAt = systemClock.now();
    await this.#failures.probing(probeAppend(this.database));
  }

  async trimmed(): Promise<number> {
    return (await this.#ends()).trimmed;
  }

  async trim(below: number): Promise<void> {
    const { index, trimmed } = await this.#ends();
    const to = Math.min(below, index) - 1;
    for (let [before, at] = [-1, trimmed]; before < at && at < to;) {
      [before, at] = [at, await deleteSlice(this.database, at, to)];
    }
  }

  async usage(): Promise<JournalUsage> {
    const select = sql`select ${batchesBytes(this.database.schema)} as bytes`;
    const [row] = await this.database.read<{ bytes: number }>(select);
    return { bytes: row?.bytes ?? 0, bytesMax: this.#bytesMax, diskFree: Number.MAX_SAFE_INTEGER };
  }

  identity(): Promise<Identity> {
    return readIdentity(this.database);
  }

  verify(from?: number): Promise<void> {
    return verifyByReading(this, from);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.database[Symbol.asyncDispose]();
  }

  async #ends(): Promise<JournalBounds> {
    const before = this.#seen;
    const ends = await this.#failures.noting("read", selectEnds(this.database));
    if (!ends) throw gap(before, undefined);
    this.#saw(ends.index, before);
    return ends;
  }

  async #page(after: number, limitBytes: number) {
    const before = this.#seen;
    const page = this.#select(after, limitBytes);
    const { trimmed, head, previous, rows } = await this.#failures.noting("read", page);
    this.#saw(head, before);
    const batches: StoredBatch[] = [];
    if (after < trimmed || after >= head) return { trimmed, batches };
    for (const { index, bytes } of rows) {
      const batch = decodeBatch(bytes, index);
      const trimmedRow = { ...batch, index: after, hash: batch.previousHash };
      checkNext(this.journalId, batches.at(-1) ?? previous ?? trimmedRow, batch);
      if (batch.hash === this.#sent?.hash) await this.#sent.result;
      if (index === this.#inDoubtIndex) await this.#confirm(batch);
      batches.push(batch);
    }
    const [first] = batches;
    if (!first) throw gap(after + 1, undefined);
    const isRenewal = first.index === head && first.encoded.length <= renewalBytesMax;
    this.#renewal = isRenewal ? first : undefined;
    return { trimmed, batches };
  }

  async #select(after: number, limitBytes: number): Promise<Page> {
    const known = this.#renewal;
    const short = known?.index === after ? await selectShortPage(this.database, known) : undefined;
    return short ?? (await selectPage(this.database, after, limitBytes));
  }

  /** `before` is the highest head that was known when the read began, because an append may complete during a read. */
  #saw(head: number, before: number): void {
    if (head < before) throw headWentBack(head, before);
    if (head > this.#seen) this.#failures.grown();
    this.#seen = Math.max(this.#seen, head);
  }

  async #confirm(batch: Head): Promise<void> {
    if (!(await passBarrier(this.database, batch))) {
      throw new EngineUnavailable(`the batch at index ${batch.index} disappeared during the read`);
    }
    if (this.#inDoubtIndex === batch.index) this.#inDoubtIndex = undefined;
  }
}
