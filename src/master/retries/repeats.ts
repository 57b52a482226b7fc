// Lists what a retry would repeat because it discards records (Q25): the steps with `once` that have begun, in the job or
// in a child that it creates again, and the children whose outcome a user has decided. A child that the retry continues
// gets a plan of its own. Whatever the archive lacks may have had such a step, and is listed too.

import { begunIn, outsideSteps, type StepRecord } from "../../protocol/model/steps.ts";
import { listed, plural, shortId } from "../../text/format.ts";
import { toError } from "../deciding/loop/propose.ts";
import { decisionOn, hasMarkedSuccess } from "../lineage/decisions.ts";
import { EarlierRuns } from "../lineage/earlier-runs.ts";
import { jobWithId } from "../lineage/load.ts";
import { refuseBesideChild, type Risk } from "../lineage/verdict.ts";
import type { JobJson } from "../storage/archive/job-json.ts";
import type { Master } from "../wiring/parts.ts";
import { mayHaveLivedInGap } from "../records/whole-records.ts";

const namedMax = 20;
const checkOnce = "Verify that those steps had no effect. If they had, finish the work manually.";

interface Starts {
  readonly step: string;
  readonly task: string;
  /** The number of tasks that have begun it. */
  readonly byJob: Map<string, number>;
}

export class Repeats {
  readonly #master: Master;
  readonly #source: JobJson;
  #runs: Promise<EarlierRuns> | undefined;
  /** By task and step, so that a thousand equal children make one item. */
  readonly #starts = new Map<string, Starts>();
  readonly #warnings = new Set<string>();
  readonly #decided = new Set<string>();
  readonly #visited = new Set<string>();
  readonly #jobsMax: number;

  constructor(master: Master, source: JobJson, jobsMax = Infinity) {
    this.#jobsMax = jobsMax;
    this.#master = master;
    this.#source = source;
  }

  /** `all` are the records of a task, and `copy` those that its retry begins with. */
  async addTask(task: number, all: readonly StepRecord[], copy: readonly StepRecord[]) {
    const [had, kept] = [callsIn(all), callsIn(copy)];
    for (const step of begunIn(all)) if (!kept.steps.has(step)) this.#addStart(this.#source, step);
    const isKept = (id: string, step: string) =>
      kept.children.has(id) || kept.steps.has(step) || kept.invokes.has(step);
    for (const [id, step] of had.children) if (!isKept(id, step)) await this.#addChild(id);
    const discarded = new Set([...had.steps].filter((step) => !kept.steps.has(step)));
    if (discarded.size === 0 || this.#source.spec.retryOf === null) return;
    // A retry inherits the outcome of a call without the ids of its children, which only its originals have.
    const runs = await (this.#runs ??= EarlierRuns.of(this.#master.archive, this.#source));
    for (const earlier of await runs.tasksBefore(task)) {
      const records = await this.#master.archive.steps(earlier.job.number, earlier.task, 0);
      for (const [id, step] of callsIn(records).children)
        if (discarded.has(step) && !isKept(id, step)) await this.#addChild(id);
    }
    const { retryOf } = runs.oldest.spec;
    if (retryOf && runs.line.every(({ spec }) => spec.origin)) this.#addGone(retryOf);
  }

  async addGap(job = this.#source): Promise<void> {
    const { archive } = this.#master;
    const mayHaveSteps = job.spec.code.kind !== "command" || job.children !== undefined;
    const [row] = archive.lacks.length > 0 && mayHaveSteps ? await archive.job(job.id) : [];
    if (row && (await mayHaveLivedInGap(this.#master, row)))
      this.#warnings.add(`records of job ${shortId(job.id)} may be missing from the archive`);
  }

  /** Names the `once` steps of a run that has done the source's work. The retry has no record of them. */
  static async ofOtherRun(master: Master, source: JobJson, id: string): Promise<Risk[]> {
    const repeats = new Repeats(master, source);
    await repeats.#addChild(id, { mayBeRunning: true });
    const steps = [...repeats.#starts.values()].map((starts) => repeats.#phraseOf(starts));
    const what = `The retry may repeat steps that have \`once\`: ${listed(steps, namedMax)}.`;
    return steps.length > 0 ? [{ what, check: checkOnce }] : [];
  }

  get risks(): Risk[] {
    const steps = [...this.#starts.values()].map((starts) => this.#phraseOf(starts));
    const once = {
      what: `The retry repeats steps that have \`once\`: ${listed(steps, namedMax)}.`,
      check: checkOnce,
    };
    const unknown = {
      what: `Skein cannot tell whether the retry repeats a step that has \`once\`: ${listed([...this.#warnings], namedMax)}.`,
      check: "Check that all steps and children of the job may run again.",
    };
    const decided = {
      what: `The retry creates children again whose outcome a user has decided: ${listed([...this.#decided], namedMax)}.`,
      check: "Check that their work should run after all.",
    };
    return [
      ...(steps.length > 0 ? [once] : []),
      ...(this.#warnings.size > 0 ? [unknown] : []),
      ...(this.#decided.size > 0 ? [decided] : []),
    ];
  }

  /** Adds a child with its later runs, and everything below them. @throws SkeinError `conflict` while one is retried */
  async #addChild(id: string, options: { readonly mayBeRunning?: true } = {}): Promise<void> {
    if (this.#visited.has(id) || this.#visited.size >= this.#jobsMax) return;
    this.#visited.add(id);
    const { archive } = this.#master;
    const run = await jobWithId(archive, id);
    if (!run) return this.#addGone(id);
    await this.addGap(run);
    for (const task of await archive.steppedTasks(run.number)) {
      const records = await archive.steps(run.number, task, 0);
      for (const step of begunIn(records)) this.#addStart(run, step);
      for (const child of callsIn(records).children.keys()) await this.#addChild(child, options);
    }
    // The end of its parent stops a child, but not a manual retry.
    if (run.ended === null && !run.spec.childOf && !options.mayBeRunning)
      throw toError(refuseBesideChild(this.#source, run));
    const decision = (await hasMarkedSuccess(archive, run))
      ? "marked as succeeded"
      : run.retriedBy === undefined && (await decisionOn(archive, run));
    if (decision) this.#decided.add(`job ${shortId(id)}, which was ${decision}`);
    if (run.retriedBy !== undefined) await this.#addChild(run.retriedBy, options);
  }

  #addStart({ id, task }: JobJson, step: string): void {
    const key = `${task}\n${step}`;
    const starts = this.#starts.get(key) ?? { step, task, byJob: new Map<string, number>() };
    starts.byJob.set(id, (starts.byJob.get(id) ?? 0) + 1);
    this.#starts.set(key, starts);
  }

  #addGone(id: string): void {
    this.#warnings.add(`job ${shortId(id)} is no longer retained`);
  }

  /** The operator verifies exactly what is named, so no job or task may go uncounted. */
  #phraseOf({ step, task, byJob }: Starts): string {
    const ids = [...byJob.keys()];
    const total = [...byJob.values()].reduce((sum, one) => sum + one, 0);
    const tasks = total > ids.length ? `, in ${plural(total, "task")}` : "";
    if (ids.every((id) => id === this.#source.id)) return JSON.stringify(step) + tasks;
    const jobs = `${ids.length === 1 ? "job" : "jobs"} ${listed(ids.map(shortId), namedMax)}`;
    return `${JSON.stringify(step)} of ${task} (${jobs}${tasks})`;
  }
}

/** `steps` do not run again. `children` has the name of the invoke or of the step that has created each child. */
function callsIn(records: readonly StepRecord[]) {
  const steps = new Set(begunIn(records));
  const children = new Map<string, string>();
  const invokes = new Set<string>();
  for (const { type, name, value, call } of records) {
    if (type === "value" || type === "error") steps.add(name);
    if (type !== "invoked") continue;
    children.set(value, call?.submit ? (call.submit.step ?? outsideSteps) : name);
    if (!call?.submit) invokes.add(name);
  }
  return { steps, children, invokes };
}
