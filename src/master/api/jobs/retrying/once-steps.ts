// Foresees the claims that a planned retry would meet (Q25), so that it is refused before it repeats its other steps.
// This loads the starts that the plan does not keep, and those in and below the children that it would create again.
// The lineage's verdict says which of them stand. A child that the retry continues gets a plan of its own.
//
// Records that are gone count as claims if jobs of the same task have ever had such steps there.

import { onceUseOf } from "../../../../core/steps/once.ts";
import type { RetryMode } from "../../../../core/steps/retry-plan.ts";
import type { OnceUse } from "../../../../core/steps/steps.ts";
import { shellWord } from "../../../../protocol/command-line.ts";
import { SkeinError } from "../../../../protocol/errors.ts";
import type { JobSpec } from "../../../../protocol/model.ts";
import type { StepRecord } from "../../../../protocol/model/steps.ts";
import { listed, plural, shortId } from "../../../../protocol/text.ts";
import { EqualRuns } from "../../../lineage/equal-runs.ts";
import type { Claim, Member } from "../../../lineage/lineage.ts";
import { hasMarkedSuccess, jobWithId } from "../../../lineage/load.ts";
import { CachedReads, TaskCalls } from "../../../lineage/task-calls.ts";
import { verdict } from "../../../lineage/verdict.ts";
import type { Master } from "../../../wiring/parts.ts";
import { mayHaveLivedInGap } from "../../records/whole-records.ts";
import { jobIsGone } from "../lookup.ts";

interface Run {
  readonly number: number;
  readonly id: string;
  readonly spec: JobSpec;
}

interface Draft {
  readonly source: Run;
  readonly tasks: Uint32Array;
  /** Returns undefined at once for a task without records. */
  recordsOf(task: number): Promise<readonly StepRecord[]> | undefined;
}

/** The steps are phrases for a message. */
export interface OnceSteps {
  readonly repeated: readonly string[];
  /** The steps without a value, whose errors or unknown outcomes the retry replays. */
  readonly replayed: readonly string[];
}

/** The remedy is part of the message, because most clients print no hint for a job of a bulk retry. */
export class RepeatsOnceStep extends SkeinError {
  constructor({ id }: Run, repeated: readonly string[], mode: RetryMode, isChild: boolean) {
    const what = isChild ? `Retrying the child ${id}` : `Retrying job ${id}`;
    const why = `${what} would repeat steps that have \`once\`: ${stepsText(repeated)}.`;
    const how = mode.kind === "from" ? `--from ${shellWord(mode.from)}` : "--from-start";
    const command = `\`skein job retry ${shortId(id)} ${how}\``;
    const then = isChild ? ", and then retry its parent" : "";
    super(
      "conflict",
      `${why} If you have verified that they had no effect, use ${command}${then}.`,
      {
        hint: "If they took effect, finish the remaining work by hand.",
      },
    );
  }
}

const namedMax = 20;

export function stepsText(steps: readonly string[]): string {
  return listed(steps, namedMax);
}

interface Scope {
  readonly mode: RetryMode;
  /** Also looks beyond the job and its originals. */
  readonly withRivals: boolean;
  readonly releases?: JobSpec["releases"];
}

export async function onceStepsOf(master: Master, draft: Draft, scope: Scope): Promise<OnceSteps> {
  const { source } = draft;
  const { term, isUsed } = master.loop.peek((state) => ({
    term: state.term,
    isUsed: state.onceTasks.size > 0,
  }));
  if (!isUsed) return { repeated: [], replayed: [] };
  const job = await jobWithId(master.archive, source.id);
  if (!job) throw jobIsGone();
  const runs = await EqualRuns.above(CachedReads.of(master.archive, term), job);
  const loader = new ClaimLoader(master, runs);
  await loader.load(draft, scope);
  const released = scope.releases?.steps;
  // By task and step, so that a thousand equal children make one item.
  const repeated = new Map<string, [Claim, ...Claim[]]>();
  const { replayed } = loader;
  const seen = new Set<string | undefined>();
  for (const { claim, via } of verdict(runs.lineage, { kind: "claim" }).claims ?? []) {
    if (released && via !== undefined && !released.includes(via)) {
      replayed.add(phraseOf([claim], source));
      continue;
    }
    const key = claim.doubt ?? `${claim.holder.task}\n${claim.step}`;
    const equal = repeated.get(key);
    if (!equal) repeated.set(key, [claim]);
    else if (!seen.has(claim.key)) equal.push(claim);
    seen.add(claim.key);
  }
  return {
    repeated: [...repeated.values()].map((claims) => phraseOf(claims, source)),
    replayed: [...replayed],
  };
}

/** The steps that these tasks would repeat if they started over. */
export async function onceStepsIn(master: Master, source: Run, tasks: readonly number[]) {
  const draft = {
    source,
    tasks: Uint32Array.from(tasks),
    recordsOf: () => undefined,
  };
  const scope = { mode: { kind: "invoked" }, withRivals: false } as const;
  return (await onceStepsOf(master, draft, scope)).repeated;
}

/** The calls that the retry of one task makes again although they have run. */
export async function discardedCalls({ archive }: Master, draft: Draft): Promise<string[]> {
  const [task = 0] = draft.tasks;
  const had = TaskCalls.of(await archive.steps(draft.source.number, task, 0));
  const kept = await keptCalls(draft, task);
  const steps = [...had.finished, ...had.starts.keys()].filter((step) => !kept.hasStep(step));
  const children = [...had.children.values()].filter((child) => !kept.hasChild(child));
  return [...steps, ...children.map(({ step }) => step)];
}

async function keptCalls(draft: Draft, task: number): Promise<TaskCalls> {
  return TaskCalls.of((await draft.recordsOf(task)) ?? []);
}

/** The operator verifies exactly what is named, so no job or task may go uncounted. */
function phraseOf(claims: readonly [Claim, ...Claim[]], source: Run): string {
  const [{ step, holder, doubt }] = claims;
  if (doubt !== undefined) return doubt;
  const ids = [...new Set(claims.map((claim) => claim.holder.id))];
  const tasks = claims.length > ids.length ? `, in ${plural(claims.length, "task")}` : "";
  if (ids.every((id) => id === source.id)) return JSON.stringify(step) + tasks;
  const jobs = `${ids.length === 1 ? "job" : "jobs"} ${listed(ids.map(shortId), namedMax)}`;
  return `${JSON.stringify(step)} of ${holder.task} (${jobs}${tasks})`;
}

/** The calls of a task, and those that its retry begins with. */
interface Change {
  readonly had: TaskCalls;
  readonly kept: TaskCalls;
}

class ClaimLoader {
  readonly replayed = new Set<string>();
  readonly #master: Master;
  readonly #runs: EqualRuns;
  readonly #visited = new Set<Member>();

  constructor(master: Master, runs: EqualRuns) {
    this.#master = master;
    this.#runs = runs;
  }

  async load(draft: Draft, { mode, withRivals, releases }: Scope): Promise<void> {
    const runs = this.#runs;
    const { job } = runs.lineage;
    const line = runs.lineOf();
    const all = withRivals ? await runs.load() : line;
    // Any other plan has already been refused if the archive may lack records.
    if (mode.kind === "fromStart" || draft.source.spec.gang) await this.#checkGap(job);
    const stepped = await this.#steppedByPlace(all);
    for (const task of stepped.size > 0 ? draft.tasks : []) {
      const equal = stepped.get(await runs.placeOf(job, task));
      if (!equal) continue;
      const change = { had: await runs.reads.calls(job, task), kept: await keptCalls(draft, task) };
      this.#addOwn(change, line.at(-1) ?? job);
      for (const [run, same] of equal) await this.#addTask(run, same, change);
    }
    if (!this.#useOf(job)) return;
    for (const id of runs.gone) this.#addGone(job, id, id === runs.rowOf(job).replacedBy);
    for (const rival of all.filter((run) => !line.includes(run))) {
      await this.#checkGap(rival);
      // A release does not cover the claims that are taken later.
      if (rival.state === null && !releases)
        this.#addDoubt(job, `any that the unfinished retry ${shortId(rival.id)} begins`, true);
    }
  }

  async #steppedByPlace(all: readonly Member[]) {
    const stepped = new Map<number, [run: Member, task: number][]>();
    for (const run of all) {
      for (const task of await this.#master.archive.steppedTasks(run.number)) {
        const place = await this.#runs.placeOf(run, task);
        stepped.set(place, [...(stepped.get(place) ?? []), [run, task]]);
      }
    }
    return stepped;
  }

  #addOwn({ had, kept }: Change, oldest: Member): void {
    const { job } = this.#runs.lineage;
    for (const step of kept.starts.keys())
      if (!kept.values.has(step)) this.replayed.add(JSON.stringify(step));
    // A retry inherits the outcome of a call without the ids of its children, which only its originals have.
    const lost = oldest.seed === job.seed && oldest.seed !== oldest.id && oldest.retryOf;
    if (lost && this.#useOf(job) === "below" && [...had.finished].some((one) => !kept.hasStep(one)))
      this.#addGone(job, lost, true);
  }

  async #addTask(run: Member, task: number, { had, kept }: Change): Promise<void> {
    const calls = await this.#runs.reads.calls(run, task);
    for (const step of calls.starts.keys())
      if (!kept.hasStep(step)) await this.#addStart(run, task, calls, step, had.hasStep(step));
    for (const child of calls.children.values()) {
      if (kept.hasChild(child)) continue;
      const isDiscarded = had.hasChild(child);
      const isRetained = await this.#addChild(child.id, child.step, isDiscarded);
      if (!isRetained && isDiscarded && this.#useOf(run) === "below")
        this.#addGone(this.#runs.lineage.job, child.id, true);
    }
  }

  /** Adds all starts in and below a child and its later runs. Returns false if one of these runs is gone. */
  async #addChild(id: string, via: string, isDiscarded: boolean): Promise<boolean> {
    const run = await this.#runs.find(id);
    if (!run || this.#visited.has(run)) return run !== undefined;
    this.#visited.add(run);
    run.abandonedBy = via;
    await this.#checkGap(run, isDiscarded);
    const mayHaveAny = this.#useOf(run) ?? (run.hasChildren || run.state === null);
    let begun = 0;
    for (const task of mayHaveAny ? await this.#master.archive.steppedTasks(run.number) : []) {
      const calls = await this.#runs.reads.calls(run, task);
      if (calls.starts.size > 0) begun++;
      for (const step of calls.starts.keys())
        await this.#addStart(run, task, calls, step, isDiscarded);
      for (const child of calls.children.keys()) {
        if (!(await this.#addChild(child, via, isDiscarded)) && this.#useOf(run) === "below")
          this.#addGone(run, child, isDiscarded);
      }
    }
    const { retriedBy, counts } = this.#runs.rowOf(run);
    if (counts.succeeded > begun && this.#useOf(run)) await this.#checkMarks(run, isDiscarded);
    return retriedBy === undefined || this.#addChild(retriedBy, via, isDiscarded);
  }

  /** A refused start is not a claim. It still must not be discarded, because its holder may be gone. */
  async #addStart(run: Member, task: number, calls: TaskCalls, step: string, isDiscarded: boolean) {
    const start = calls.starts.get(step);
    if (!start || (start.refusedBy && !isDiscarded)) return;
    const claim = await this.#runs.claimOf(run, task, step, start);
    (run.claims ??= []).push({ ...claim, isDiscarded });
  }

  async #checkGap(run: Member, isDiscarded = run === this.#runs.lineage.job): Promise<void> {
    const { archive } = this.#master;
    const [row] = archive.lacks.length > 0 && this.#useOf(run) ? await archive.job(run.id) : [];
    const doubt = `any of job ${shortId(run.id)} that are missing from the archive`;
    if (row && (await mayHaveLivedInGap(this.#master, row)))
      this.#addDoubt(run, doubt, isDiscarded);
  }

  /** An operator marks a task whose effect has happened by hand or in lost batches, which records no start. */
  async #checkMarks(run: Member, isDiscarded: boolean): Promise<void> {
    const doubt = `any of job ${shortId(run.id)}, which was marked as succeeded`;
    if (await hasMarkedSuccess(this.#master.archive, this.#runs.rowOf(run)))
      this.#addDoubt(run, doubt, isDiscarded);
  }

  #addGone(run: Member, id: string, isDiscarded: boolean): void {
    const doubt = `any in or below job ${shortId(id)}, which is no longer retained`;
    this.#addDoubt(run, doubt, isDiscarded);
  }

  /** The time of such a claim is unknown. An earlier release covers it, unless this plan is the one that discards it. */
  #addDoubt(run: Member, doubt: string, isDiscarded: boolean): void {
    const { id, number, task } = this.#runs.rowOf(run);
    const holder = { id, task, number: isDiscarded ? number : 0 };
    (run.claims ??= []).push({ holder, doubt, batch: 0, wall: 0, isDiscarded });
  }

  #useOf(run: Member): OnceUse | undefined {
    return this.#master.loop.peek((state) => onceUseOf(state, this.#runs.rowOf(run).task));
  }
}
