// Prints the log lines of all tasks of a job, merged by time, for `skein logs JOB`.

import type { Client, LogLineView } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { dropOldest } from "../../lib/drop-oldest.ts";
import type { Cli } from "../invocation/cli.ts";
import { plural, shortId } from "../../text/format.ts";
import { writeOutput } from "../invocation/write-output.ts";

export interface JobLinesOptions {
  readonly follow: boolean;
  readonly attempt: number | undefined;
  readonly stream: "stdout" | "stderr" | "both";
  readonly grep: string | undefined;
  readonly since: number | undefined;
  readonly tail: number | undefined;
  /** The maximum number of lines. */
  readonly limit: number;
  /** Set if the job is a version of a service. */
  readonly replicas?: {
    readonly title: string;
    readonly label: (task: number) => string;
    readonly only: number | undefined;
  };
}

const pageLines = 1_000;
const pollMs = 1_000;
/** How many line ids to remember. A line can arrive twice if a master stops responding (docs/internals/logs.md). */
const knownMax = 200_000;

export async function showJobLines(
  client: Client,
  job: string,
  options: JobLinesOptions,
  cli: Cli,
): Promise<void> {
  const lines = new JobLines(client, job, options, cli);
  const { signal } = cli.io;
  await lines.poll();
  // Keep polling briefly after the job ends, because its last lines may still be in transit.
  let leftMs = Number.POSITIVE_INFINITY;
  while (options.follow && leftMs > 0 && !lines.full) {
    const { ended } = await client.job(job, { signal });
    if (ended !== null) leftMs = Math.min(leftMs, lines.lateMs) - pollMs;
    await delay(pollMs, signal);
    await lines.poll();
  }
  lines.end();
}

export class JobLines {
  readonly #client: Client;
  readonly #job: string;
  readonly #o: JobLinesOptions;
  readonly #cli: Cli;
  readonly #known = new Set<string>();
  #cursor: string | undefined;
  #count = 0;
  #more = false;
  #partial: string | undefined;
  /** How late lines can arrive, according to the master. */
  lateMs = 0;

  constructor(client: Client, job: string, options: JobLinesOptions, cli: Cli) {
    this.#client = client;
    this.#job = job;
    this.#o = options;
    this.#cli = cli;
  }

  /** Whether there are more lines than the limit allows. */
  get full(): boolean {
    return this.#more;
  }

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  /** Fetches and prints the lines that arrived since the last call. */
  async poll(): Promise<void> {
    const { grep, stream, since, tail } = this.#o;
    const first = this.#cursor === undefined;
    const last: LogLineView[] = [];
    for (let more = true; more && !this.#more;) {
      const query = { grep, since, stream, limit: pageLines };
      const page = await this.#client.jobLogs(
        this.#job,
        this.#cursor === undefined ? query : { ...query, cursor: this.#cursor },
        { signal: this.#cli.io.signal },
      );
      this.#partial ??= page.partial;
      this.lateMs = page.lateMs;
      this.#cursor = page.cursor;
      more = page.nextCursor !== null;
      for (const line of page.items.filter((one) => this.#isNew(one))) {
        if (tail === undefined || !first) await this.#show(line);
        else if (last.push(line) > tail) last.shift();
      }
    }
    for (const line of last) await this.#show(line);
  }

  end(): void {
    const say = (text: string) => this.#cli.say(this.#cli.err.dim(text));
    const { grep, since, stream, tail, attempt, replicas } = this.#o;
    const isSearch =
      stream !== "both" || [grep, since, tail, attempt].some((one) => one !== undefined);
    const name = replicas?.title ?? shortId(this.#job);
    // A power failure may have lost the lines. Only a single task's log records how much the task printed.
    const nothing = replicas
      ? "it has printed nothing"
      : `no lines are stored. \`skein logs ${name}/0\` shows whether its first task printed any`;
    if (this.#count === 0) say(`${name}: ${isSearch ? "no line matches" : nothing}.`);
    if (this.#more) say(`${plural(this.#count, "line")} are shown; --limit shows more.`);
    if (this.#partial) say(`Lines may be missing: ${this.#partial}.`);
  }

  #isNew({ id, task, attempt }: LogLineView): boolean {
    if (task !== (this.#o.replicas?.only ?? task)) return false;
    if (this.#o.attempt !== undefined && attempt !== this.#o.attempt) return false;
    if (this.#known.has(id)) return false;
    this.#known.add(id);
    dropOldest(this.#known, knownMax);
    return true;
  }

  async #show({ task, attempt, stream, text }: LogLineView): Promise<void> {
    if (this.#count >= this.#o.limit) {
      this.#more = true;
      return;
    }
    this.#count++;
    const to = this.#o.stream === "both" ? stream : "stdout";
    const name =
      this.#o.replicas?.label(task) ?? (attempt > 1 ? `${task}.${attempt}` : String(task));
    // A terminal shows only the last state of a progress bar, and would write it over the task's number.
    const shown = this.#cli.io[to].isTTY ? (text.split("\r").findLast(Boolean) ?? "") : text;
    const bytes = Buffer.from(`${name.padStart(4)} | ${shown}\n`);
    if (!writeOutput(this.#cli, to, bytes, { byLine: true })) await this.#cli.io[to].drained();
  }
}
