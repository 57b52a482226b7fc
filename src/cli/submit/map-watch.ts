// Prints a map's results in input order as they arrive, along with progress and the first failure.

import { toPlain } from "../../values/decode.ts";
import { encodeValue } from "../../values/encode.ts";
import type { JobHandle } from "../../sdk/job-handle.ts";
import type { Outcome } from "../../sdk/results/outcomes.ts";
import { delay } from "../../lib/abort.ts";
import type { Cli } from "../invocation/cli.ts";
import { count, duration, perSecondText, shortId } from "../../text/format.ts";
import { visibleLines } from "../../text/visible-text.ts";
import { topFrame } from "../../display/stack-text.ts";
import { type TaskAddress, waitingLine, whyAfterMs } from "../task-output/follow-task.ts";
import { bar } from "../text/render.ts";
import { describeTaskError } from "../text/task-error.ts";

/** Returns the text for an outcome, or a function that writes it when its turn comes. */
export type Show = (outcome: Outcome<unknown>) => string | (() => Promise<void>);

export interface Watched {
  readonly outcomes: AsyncIterable<Outcome<unknown>>;
  readonly show: Show;
  /** Finds the input of a task that has failed. */
  readonly labelOf: (address: TaskAddress) => Promise<string | undefined>;
  /** Called whenever a run of outcomes has been written. */
  readonly onWritten: () => void;
}

export interface OutcomeCounts {
  succeeded: number;
  failed: number;
  cancelled: number;
}

const flushCharsMin = 16_384;
/** The nominal size of buffered output that is a function. An ended job's outcomes arrive much faster than its logs. */
const functionChars = 16;
const drawMs = 100;
const askMs = 500;
const barColumns = 20;
/** The rate is averaged over this window. */
const rateWindowMs = 4_000;

export class MapWatch {
  readonly tally: OutcomeCounts = { succeeded: 0, failed: 0, cancelled: 0 };
  /** Whether a newer job with the same unique name cancelled this one. */
  isReplaced = false;
  readonly #cli: Cli;
  /** The total number of tasks, as far as it is known. */
  #total: number | undefined;
  #running = 0;
  #next = 0;
  readonly #early = new Map<number, ReturnType<Show>>();
  #ready: ReturnType<Show>[] = [];
  #readyChars = 0;
  /** Serializes writes. */
  #writing: Promise<void> = Promise.resolve();
  readonly #samples: { readonly at: number; readonly done: number }[] = [];

  constructor(cli: Cli, total: number | undefined) {
    this.#cli = cli;
    this.#total = total;
  }

  get done(): number {
    const { succeeded, failed, cancelled } = this.tally;
    return succeeded + failed + cancelled;
  }

  /** The first task without an outcome. */
  get firstPending(): number {
    return this.#next;
  }

  /** Prints outcomes until the job ends or the signal aborts. */
  async follow(job: JobHandle<unknown>, signal: AbortSignal, watched: Watched): Promise<void> {
    const flush = () =>
      (this.#writing = this.#writing.then(() => this.#write().finally(watched.onWritten)));
    const drawing = new AbortController();
    const drawn = this.#cli.canShowProgress
      ? this.#draw(job, AbortSignal.any([signal, drawing.signal]))
      : Promise.resolve();
    try {
      for await (const outcome of watched.outcomes) {
        // The first failure is reported immediately, because the rest of the job may take hours.
        if (outcome.state === "failed" && this.tally.failed === 0) {
          const address = addressOf(outcome, job.id);
          this.#reportFailure(outcome, address, await watched.labelOf(address));
        }
        this.#take(outcome, watched.show);
        if (this.#readyChars >= flushCharsMin) await flush();
        else if (this.#ready.length > 0) setImmediate(() => void flush().catch(() => {}));
      }
    } finally {
      drawing.abort();
      await drawn;
      await flush();
      this.#cli.progress("");
    }
  }

  #take(outcome: Outcome<unknown>, show: Show): void {
    this.tally[outcome.state]++;
    if (outcome.state === "cancelled" && outcome.reason === "replaced") this.isReplaced = true;
    const shown = show(outcome);
    if (outcome.task !== this.#next) return void this.#early.set(outcome.task, shown);
    this.#next++;
    for (
      let ready: typeof shown | undefined = shown;
      ready !== undefined;
      ready = this.#takeNext()
    ) {
      this.#ready.push(ready);
      this.#readyChars += typeof ready === "string" ? ready.length : functionChars;
    }
  }

  #takeNext(): ReturnType<Show> | undefined {
    const ready = this.#early.get(this.#next);
    if (ready !== undefined) this.#early.delete(this.#next++);
    return ready;
  }

  #reportFailure(outcome: Outcome<unknown>, { job, task }: TaskAddress, input?: string): void {
    if (outcome.state === "succeeded") return;
    const { error, reason, attempt } = outcome;
    const name = `${shortId(job)}/${task}`;
    const { dim, symbols } = this.#cli.err;
    const location = topFrame(error.stack ?? "");
    const tries = attempt > 1 ? ` in attempt ${attempt}` : "";
    this.#cli.say(
      `${symbols.fail} task ${name} failed${tries}: ${describeTaskError(error, reason)}`,
    );
    if (input !== undefined) this.#cli.raw(`  input: ${input}\n`);
    if (location !== undefined) this.#cli.say(dim(`  ${location}`));
    if (String(reason) === "environment_failed" && error.tail)
      this.#cli.say(visibleLines(error.tail.trimEnd()).replace(/^/gm, "  "));
    if (error.hint !== undefined) this.#cli.say(`  ${error.hint}`);
    this.#cli.say(dim(`  logs: skein logs ${name}   why: skein why ${name}`));
  }

  async #write(): Promise<void> {
    const ready = this.#ready;
    this.#ready = [];
    this.#readyChars = 0;
    let lines = "";
    const print = async () => {
      const text = lines;
      lines = "";
      if (text !== "" && !this.#cli.print(text)) await this.#cli.io.stdout.drained();
    };
    for (const piece of ready) {
      if (typeof piece === "string") {
        lines += piece;
        continue;
      }
      await print();
      this.#cli.progress("");
      await piece();
    }
    await print();
  }

  async #draw(job: JobHandle<unknown>, signal: AbortSignal): Promise<void> {
    let askAt = 0;
    let waiting: string | undefined;
    const whyAt = performance.now() + whyAfterMs;
    try {
      for (;;) {
        if (performance.now() >= askAt) {
          askAt = performance.now() + askMs;
          const { counts, tasks, ahead = 0 } = await job.view({ signal });
          this.#running = counts.assigned - ahead;
          this.#total = Math.max(this.#total ?? 0, tasks);
          const isWaiting =
            tasks > 0 && counts.assigned + this.done === 0 && performance.now() >= whyAt;
          const why = isWaiting ? await job.why(0, { signal }) : undefined;
          waiting = why && waitingLine(why.verdict, this.#cli);
        }
        this.#cli.progress(waiting ?? this.#line());
        await delay(drawMs, signal);
      }
    } catch (error) {
      // Only the progress line is lost. `follow` reports any lasting error.
      if (!signal.aborted) this.#cli.progress(`failed to fetch counts: ${String(error)}`);
    }
  }

  #line(): string {
    const { failed, cancelled } = this.tally;
    const style = this.#cli.err;
    const bad = failed + cancelled;
    const rate = this.#rate();
    const total = this.#total ?? this.done;
    const left = total - this.done;
    const known = this.#total !== undefined;
    const parts = [
      known ? bar(this.done / Math.max(1, total), barColumns, style) : "",
      known ? `${count(this.done)}/${count(total)}` : `${count(this.done)} done`,
      `run ${count(Math.min(this.#running, Math.max(0, left)))}`,
      bad > 0 ? style.red(`failed ${count(bad)}`) : "failed 0",
      rate > 0 ? perSecondText(rate) : "",
      known && rate > 0 && left > 0 ? `ETA ${duration((left / rate) * 1_000)}` : "",
    ];
    return parts.filter((part) => part !== "").join("  ");
  }

  #rate(): number {
    const now = performance.now();
    this.#samples.push({ at: now, done: this.done });
    while ((this.#samples[0]?.at ?? now) < now - rateWindowMs) this.#samples.shift();
    const first = this.#samples[0];
    if (!first || now - first.at < drawMs) return 0;
    return ((this.done - first.done) / (now - first.at)) * 1_000;
  }
}

/** The merged outcomes of a retry have the task numbers of the original job. */
export function addressOf({ ranAs, task }: Outcome<unknown>, job: string): TaskAddress {
  return ranAs ?? { job, task };
}

/** Prints null for a task that did not succeed, so that line n belongs to input n. */
export function resultLine(outcome: Outcome<unknown>): string {
  const value = outcome.state === "succeeded" ? outcome.value : null;
  return `${toPlain(encodeValue(value ?? null))}\n`;
}
