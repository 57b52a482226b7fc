// Pushes events to all readers at this master (docs/reference/events.md). Any number of readers share one archive read,
// one read of the state and one encoded buffer. Writes go out in slices so that they do not block the loop.

import { onInterval } from "../../../lib/deadline.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { listTopics } from "../../../protocol/event.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Position } from "../../../protocol/outcome-stream.ts";
import type { OverviewBrief } from "../../../protocol/chart-views.ts";
import { isBefore } from "../../storage/archive/timeline/timeline-order.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import type { BodyStream } from "../http/body-stream.ts";
import { aheadView, jobView, viewOfRow } from "../jobs/view.ts";
import { changed, chunkOf, message, tickOf } from "./messages.ts";
import { Changes, type ListTopic, type Subscriptions } from "./topics.ts";
import { Viewer } from "./viewer.ts";

const pageRows = 500;
const tickMs = 1_000;
/** The shortest interval between pushes. The interval grows with the number of readers. */
const pushMs = 100;
const pushMsPerViewer = 0.2;
/** The number of readers that are written to before yielding to other work. */
const slice = 50;

/** Encoded latest values, by list topic or job number. */
type Values = Map<ListTopic | number, Buffer>;

export class EventStreams {
  readonly #master: Master;
  readonly #brief: () => Promise<OverviewBrief>;
  readonly #viewers = new Set<Viewer>();
  #unwatch = () => {};
  #stopTicks = () => {};
  #timer: NodeJS.Timeout | undefined;
  #pushing = false;
  #notified = false;
  #changes = new Changes();
  /** The position up to which rows were pushed. Undefined until a push finds a timeline reader. */
  #at: Position | undefined;

  /** `brief` returns the value of the "overview" topic. */
  constructor(master: Master, brief: () => Promise<OverviewBrief>) {
    this.#master = master;
    this.#brief = brief;
  }

  /** Adds a reader that starts at `at`. Returns a function that removes it. */
  add(body: BodyStream, wanted: Subscriptions, at: Position): () => void {
    const { archive, clock } = this.#master;
    const viewer = new Viewer(
      {
        body,
        wanted,
        archive,
        clock,
        pushed: () => this.#at,
        values: () => this.#present(wanted),
        failed: (error) => this.#master.log.warn("event stream aborted", { error }),
      },
      at,
    );
    this.#viewers.add(viewer);
    if (this.#viewers.size === 1) this.#start();
    viewer.proceed();
    return () => {
      this.#viewers.delete(viewer);
      if (this.#viewers.size === 0) this.stop();
    };
  }

  /** @throws SkeinError `overloaded` */
  checkRoom(): void {
    if (this.#viewers.size < limits.viewersMax) return;
    const text = `This master is already serving ${limits.viewersMax} event streams.`;
    throw new SkeinError("overloaded", text, { retryAfter: 5 });
  }

  /** Returns the current value of each wanted topic, for a new reader. */
  async values(wanted: Subscriptions): Promise<readonly Buffer[]> {
    const overview = wanted.topics.has("overview") ? [await this.#overview()] : [];
    return [...(await this.#present(wanted)), ...overview];
  }

  stop(): void {
    this.#unwatch();
    this.#stopTicks();
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#at = undefined;
  }

  #start(): void {
    this.#changes = new Changes();
    this.#unwatch = this.#master.hub.watch({
      onBatch: (effects) => {
        this.#changes.batch(effects);
        this.#notify();
      },
      onMissed: () => {
        this.#changes.all = true;
        this.#notify();
      },
    });
    this.#stopTicks = onInterval(
      this.#master.clock,
      tickMs,
      () => void this.#tick().catch(this.#failed),
    );
  }

  #notify(): void {
    this.#notified = true;
    if (this.#timer !== undefined || this.#pushing) return;
    const ms = Math.max(pushMs, this.#viewers.size * pushMsPerViewer);
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      void this.#push();
    }, ms);
  }

  async #push(): Promise<void> {
    this.#pushing = true;
    this.#notified = false;
    try {
      const changes = this.#changes;
      this.#changes = new Changes();
      await this.#pushRows().catch((error: unknown) => {
        this.#failed(error);
        // Each reader falls back to reading the archive itself.
        for (const viewer of this.#viewers) viewer.proceed();
      });
      const values = await this.#valuesOf(changes);
      if (values.size > 0) await this.#toAll((viewer) => this.#give(viewer, values));
    } catch (error) {
      this.#failed(error);
    } finally {
      this.#pushing = false;
      if (this.#notified) this.#notify();
    }
  }

  readonly #failed = (error: unknown): void => {
    this.#master.log.warn("failed to push events", { error });
  };

  async #pushRows(): Promise<void> {
    const followers = [...this.#viewers].filter(({ wanted }) => wanted.topics.has("timeline"));
    if (followers.length === 0) return;
    // Start at the earliest reader. Any reader that falls behind reads the archive itself.
    this.#at ??= followers.map(({ at }) => at).reduce((a, b) => (isBefore(a, b) ? a : b));
    for (let more = true; more;) {
      const from = this.#at;
      const { rows, through, floor } = await this.#master.archive.timelineAfter(from, pageRows);
      if (this.#at !== from) return; // all readers left during the read
      this.#at = through;
      more = rows.length === pageRows;
      // If unread rows were pruned, an empty chunk makes each reader discover the gap itself.
      const chunk = isBefore(from, floor)
        ? chunkOf(through, through, [])
        : chunkOf(from, through, rows);
      if (rows.length > 0 || isBefore(from, floor)) {
        await this.#toAll((viewer) => viewer.chunk(chunk));
      }
    }
  }

  // ── values ───────────────────────────────────────────────────────────────────────────────

  #give(viewer: Viewer, values: Values): void {
    for (const [of, bytes] of values) if (wants(viewer.wanted, of)) viewer.value(bytes);
  }

  /** Encodes the values that have changed and that at least one reader wants. */
  async #valuesOf(changes: Changes): Promise<Values> {
    const wanted = [...this.#viewers].map((viewer) => viewer.wanted);
    const topics = listTopics.filter((topic) => wanted.some((one) => one.topics.has(topic)));
    const followed = new Set(wanted.flatMap(({ jobs }) => [...jobs]));
    const jobs = [...followed].filter((job) => changes.all || changes.jobs.has(job));
    if (topics.length + jobs.length === 0) return new Map();
    const lists = await readState(this.#master, (state) =>
      topics.flatMap((topic) => {
        const view = changes.of(topic, state);
        return view ? [[topic, changed(topic, view)] as const] : [];
      }),
    );
    return new Map<ListTopic | number, Buffer>([...lists, ...(await this.#jobs(jobs))]);
  }

  /** Returns the followed jobs' current views, and messages that make the reader refetch its lists. */
  async #present({ topics, jobs }: Subscriptions): Promise<readonly Buffer[]> {
    const lists = await readState(this.#master, ({ index }) =>
      listTopics
        .filter((topic) => topics.has(topic))
        .map((topic) => changed(topic, { changed: [], all: true, index })),
    );
    return [...lists, ...(await this.#jobs([...jobs])).values()];
  }

  /** Includes retired jobs, because a follower is waiting to see them end. */
  async #jobs(numbers: readonly number[]): Promise<ReadonlyMap<number, Buffer>> {
    const live = await readState(this.#master, (state) =>
      numbers
        .flatMap((number) => state.jobs.get(number) ?? [])
        .map((job) => Object.assign(jobView(job), aheadView(state, job))),
    );
    const views = new Map(live.map((view) => [view.number, view]));
    for (const number of numbers) {
      if (views.has(number)) continue;
      // oxlint-disable-next-line no-await-in-loop -- few, and seldom any
      const [row] = await this.#master.archive.job(number);
      if (row) views.set(number, viewOfRow(row));
    }
    return new Map([...views].map(([number, view]) => [number, message("job", view)]));
  }

  async #overview(): Promise<Buffer> {
    return message("overview", await this.#brief());
  }

  async #tick(): Promise<void> {
    const tick = message("tick", tickOf(this.#master));
    await this.#toAll((viewer) => viewer.tick(tick));
    if (![...this.#viewers].some(({ wanted }) => wanted.topics.has("overview"))) return;
    const overview = await this.#overview();
    await this.#toAll((viewer) => {
      if (viewer.wanted.topics.has("overview")) viewer.value(overview);
    });
  }

  async #toAll(notify: (viewer: Viewer) => void): Promise<void> {
    let told = 0;
    for (const viewer of [...this.#viewers]) {
      if (viewer.over) continue;
      notify(viewer);
      if (++told % slice === 0) await new Promise((resolve) => setImmediate(resolve));
    }
  }
}

function wants({ topics, jobs }: Subscriptions, of: ListTopic | number): boolean {
  return typeof of === "number" ? jobs.has(of) : topics.has(of);
}
