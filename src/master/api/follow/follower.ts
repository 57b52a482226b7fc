// Sends the jobs of one tenant to one reader, as server-sent events (E5).
//
// A connection begins with a pass over the tenant's jobs in the archive, and continues with the tenant's log. A reader
// that falls behind the log makes another pass. Nothing is kept per job: the cursor says what the reader has, and is
// exact after every event.
//
// Nothing records when an unfinished job has changed, so a pass sends all of those again. Nothing records a deletion
// either, so a pass that finds another checksum than the cursor's starts over with a `reset`.

import { containsPosition, positionOf } from "../../../core/masters/elections.ts";
import { present } from "../../../core/invariants.ts";
import { onInterval } from "../../../lib/deadline.ts";
import type { JobChange } from "../../../protocol/data/job-changes.ts";
import { limits } from "../../../protocol/limits.ts";
import { readState } from "../../deciding/loop/propose.ts";
import { isInWindow, type TenantJob, type TenantJobs } from "../../storage/archive/tenant-jobs.ts";
import type { BodyStream } from "../http/body-stream.ts";
import { eventText, writeEvents } from "../http/event-stream.ts";
import type { ApiContext } from "../http/handler.ts";
import { cursorText, withJob, type FollowCursor } from "./follow-cursor.ts";
import { completed, snapshotOf, snapshotOfRow } from "./job-snapshots.ts";
import { TenantFeeds, type FeedReader, type LoggedJob, type TenantLog } from "./tenant-feeds.ts";

export interface Followed {
  readonly tenant: string;
  /** Undefined covers all jobs of the tenant, for as long as the cluster has at most one app. */
  readonly app: string | undefined;
  readonly sinceMs: number;
  readonly after: FollowCursor | undefined;
}

/** A page of the archive has only a few numbers per job. */
const pageJobs = 500;
/** Changes are coalesced for this long after a write. */
const writeGapMs = 100;

export class Follower implements FeedReader, Disposable {
  readonly #context: ApiContext;
  readonly #wanted: Followed;
  readonly #body: BodyStream;
  readonly #feeds: TenantFeeds;
  readonly #log: TenantLog;
  readonly #stopTicks: () => void;
  /** Everything up to here has been sent. */
  #at: FollowCursor;
  /** The batch after which the last pass began. */
  #passIndex = 0;
  #resume = () => {};
  #endRest = () => {};
  offset: number;

  constructor(context: ApiContext, wanted: Followed, body: BodyStream) {
    this.#context = context;
    this.#wanted = wanted;
    this.#body = body;
    const position = this.#position();
    const wall = Math.max(0, Math.floor(context.clock.wall() - wanted.sinceMs));
    this.#at = wanted.after ?? {
      position,
      window: { index: position.index, wall },
      last: 0,
      sum: 0,
    };
    this.#feeds = TenantFeeds.of(context.master);
    this.#log = this.#feeds.join(wanted.tenant, this);
    this.offset = this.#log.end;
    this.#stopTicks = onInterval(context.clock, limits.streamTickMs, () => this.#tick());
    body.onStop(() => {
      this.#resume();
      this.#endRest();
    });
  }

  wake(): void {
    this.#resume();
  }

  stop(): void {
    this.#body.stop();
  }

  /** Returns when the response is over. */
  async send(): Promise<void> {
    const { master } = this.#context;
    this.#tick();
    // This read also waits for the batch in flight, which the log lacks.
    const isKnown = await readState(master, (state) => containsPosition(state, this.#at.position));
    await this.#catchUp(isKnown && this.#wanted.after !== undefined);
    while (!this.#body.over) {
      if (this.offset < this.#log.start) await this.#catchUp(true);
      else if (this.offset === this.#log.end) await new Promise<void>((go) => (this.#resume = go));
      else if (await this.#sendLogged()) await this.#rest();
    }
  }

  async #rest(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#endRest = resolve;
    await promise.finally(this.#context.clock.after(writeGapMs, resolve));
  }

  /** By default, that of the last batch, which both the archive and the log have. */
  #position(index = this.#context.master.archive.added): FollowCursor["position"] {
    return { ...present(this.#context.master.loop.peek(positionOf), "an election"), index };
  }

  // ── passes over the archive ────────────────────────────────────────────────────────────

  async #catchUp(isResumed: boolean): Promise<void> {
    const position = this.#position();
    [this.offset, this.#passIndex] = [this.#log.end, position.index];
    if (!isResumed || !(await this.#refresh())) {
      // A restore may have put the window's batch into the future.
      const window = { ...this.#at.window, index: Math.min(this.#at.window.index, position.index) };
      this.#at = { position, window, last: 0, sum: 0 };
      await this.#write(this.#event({ kind: "reset" }));
    }
    for await (const jobs of this.#pages(this.#at.last)) await this.#sendCurrent(jobs);
    this.#at = { ...this.#at, position };
    await this.#write(this.#event({ kind: "synced" }));
  }

  /**
   * Sends the possible changes to the jobs that the reader has. Returns false if its set of jobs differs from the
   * archive's.
   */
  async #refresh(): Promise<boolean> {
    const { position, last, sum } = this.#at;
    let found = 0;
    for await (const page of this.#pages(0, last)) {
      const jobs = page.filter(({ number }) => number <= last);
      for (const job of jobs) found = withJob(found, job);
      await this.#sendCurrent(
        jobs.filter(({ endedIndex }) => (endedIndex ?? Infinity) > position.index),
      );
    }
    return found === sum;
  }

  async *#pages(from: number, upTo = Infinity): AsyncGenerator<readonly TenantJob[]> {
    const { tenant, app } = this.#wanted;
    for (let beyond: number | undefined = from; beyond !== undefined && beyond < upTo;) {
      const query = { tenant, app, window: this.#at.window, beyond, limit: pageJobs };
      const page: TenantJobs = await this.#feeds.page(query);
      this.#body.signal.throwIfAborted();
      for (const jobs = [...page.jobs]; jobs.length > 0;)
        yield jobs.splice(0, this.#feeds.changesAtOnce);
      beyond = page.next;
    }
  }

  async #sendCurrent(jobs: readonly TenantJob[]): Promise<void> {
    if (jobs.length === 0) return;
    const { master } = this.#context;
    const live = await readState(master, (state) =>
      jobs
        .flatMap(({ number }) => state.jobs.peek(number) ?? [])
        .map((job) => snapshotOf(master, job)),
    );
    const inState = new Set(live.map(({ number }) => number));
    const retired = jobs.map(({ number }) => number).filter((number) => !inState.has(number));
    const rows = retired.length > 0 ? await master.archive.jobRows(retired) : [];
    const all = [...live, ...rows.map(snapshotOfRow)].sort((a, b) => a.number - b.number);
    await this.#write(await this.#eventsOf(all.map((snapshot) => ({ snapshot }))));
  }

  // ── the log ────────────────────────────────────────────────────────────────────────────

  /** Returns whether it has reached the log's end. */
  async #sendLogged(): Promise<boolean> {
    const log = this.#log;
    const due = new Map<number, Change>();
    const { changesAtOnce } = this.#feeds;
    for (; this.offset < log.end && due.size < changesAtOnce; this.offset++) {
      const entry = present(log.at(this.offset), "an offset in the log");
      if (this.#isDue(entry)) due.set(entry.snapshot.number, { ...entry });
    }
    const isAtEnd = this.offset === log.end;
    const position = this.#position(log.batchBefore(this.offset));
    await this.#write(await this.#eventsOf([...due.values()], position));
    return isAtEnd;
  }

  /**
   * A job may be in the log several times. A new job is sent at its first offset, which keeps new jobs in the order of
   * their numbers. Any other job is sent at its last offset.
   */
  #isDue({ snapshot: { number, app }, deleted, lastOffset }: LoggedJob): boolean {
    const { last, window } = this.#at;
    if (this.#wanted.app !== undefined && app !== this.#wanted.app) return false;
    if (number > last) return !deleted;
    if (lastOffset !== this.offset) return false;
    return !deleted || (deleted.index > this.#passIndex && isInWindow(deleted, window));
  }

  // ── writing ────────────────────────────────────────────────────────────────────────────

  /** Moves the cursor past the changes. The last one completes `position`. */
  async #eventsOf(
    changes: readonly Change[],
    position?: FollowCursor["position"],
  ): Promise<string> {
    const { master } = this.#context;
    const jobs = await Promise.all(
      changes.map(async ({ snapshot }) => completed(master, snapshot)),
    );
    const events = changes.map(({ snapshot, deleted }, i) => {
      const job = jobs[i] ?? snapshot.job;
      const { last, sum } = this.#at;
      if (deleted) this.#at = { ...this.#at, sum: withJob(sum, snapshot, -1) };
      else if (snapshot.number > last)
        this.#at = { ...this.#at, last: snapshot.number, sum: withJob(sum, snapshot) };
      if (position && i === changes.length - 1) this.#at = { ...this.#at, position };
      return this.#event(deleted ? { kind: "deleted", jobId: job.jobId } : { kind: "job", job });
    });
    return events.join("");
  }

  #event(change: JobChange): string {
    return eventText(change.kind, cursorText(this.#at), JSON.stringify(change));
  }

  #write(text: string): Promise<void> {
    this.#check();
    return writeEvents(this.#context, this.#body, Buffer.from(text));
  }

  /**
   * Ends the stream if this master has lost leadership, because only the leader has progress, or if a second app has
   * appeared. The reader learns the cause when it reconnects.
   */
  #check(): void {
    const { loop } = this.#context.master;
    const hasOtherApp = this.#wanted.app === undefined && loop.peek(({ apps }) => apps.size > 1);
    if (!loop.leads || hasOtherApp) this.stop();
  }

  /** A tick has no id, because the cursor may be ahead of what has been written. */
  #tick(): void {
    this.#check();
    if (!this.#body.over && this.#body.waiting === 0)
      this.#body.pushText("event: tick\ndata: {}\n\n");
  }

  [Symbol.dispose](): void {
    this.#stopTicks();
    this.#feeds.leave(this.#wanted.tenant, this);
  }
}

type Change = Pick<LoggedJob, "snapshot" | "deleted">;
