// Finds the steps with `once` that have begun, and that a planned retry would run again (Q25). Those are the steps
// whose records it discards, and all steps in and below the children that it neither reuses nor continues. A child
// that it continues gets a plan of its own.
//
// Records that are gone count as a repeat if jobs of the same task have ever had such steps there.

import { onceUseOf } from "../../../../core/steps/once.ts";
import { taskOrigin } from "../../../../core/steps/origin.ts";
import { accountsFor, type RetryMode } from "../../../../core/steps/retry-plan.ts";
import type { OnceUse } from "../../../../core/steps/steps.ts";
import { shellWord } from "../../../../protocol/command-line.ts";
import { SkeinError } from "../../../../protocol/errors.ts";
import type { JobSpec } from "../../../../protocol/model.ts";
import { begunIn, type StepRecord } from "../../../../protocol/model/steps.ts";
import { listed, shortId } from "../../../../protocol/text.ts";
import { jobWithId } from "../../../lineage/load.ts";
import type { Master } from "../../../wiring/parts.ts";
import { mayHaveLivedInGap } from "../../records/whole-records.ts";

interface Run {
  readonly number: number;
  readonly id: string;
  readonly spec: JobSpec;
}

interface Draft {
  readonly source: Run;
  readonly tasks: Uint32Array;
  /** The `invoked` records of the children that start over although the retry inherits these records. */
  readonly restarted: readonly StepRecord[];
  /** Returns undefined at once for a task without records. */
  recordsOf(task: number): Promise<readonly StepRecord[]> | undefined;
}

/** Each item is a phrase for a message. */
export interface OnceSteps {
  readonly repeated: readonly string[];
  /** The steps without a value, whose errors or unknown outcomes the retry replays. */
  readonly replayed: readonly string[];
}

/** The remedy is part of the message, because the response to a bulk retry has no hints. */
export class RepeatsOnceStep extends SkeinError {
  constructor({ id }: Run, repeated: readonly string[], mode: RetryMode, isChild: boolean) {
    const what = isChild ? `Retrying the child ${id}` : `Retrying job ${id}`;
    const why = `${what} would repeat steps that have \`once\`: ${stepsText(repeated)}.`;
    const how = mode.kind === "from" ? `--from ${shellWord(mode.from)}` : "--from-start";
    const command = `\`skein job retry ${shortId(id)} ${how}\``;
    const then = isChild ? ", and then retry its parent" : "";
    super("conflict", `${why} To run them again, use ${command}${then}.`, {
      hint: "First check whether these steps took effect.",
    });
  }
}

export function stepsText(steps: readonly string[]): string {
  return listed(steps, 20);
}

/** `others` are the ids of the job's other retries and those of its originals, which do not share its records. */
export async function onceStepsOf(
  master: Master,
  draft: Draft,
  { mode, others }: { readonly mode: RetryMode; readonly others: readonly string[] },
): Promise<OnceSteps> {
  if (master.loop.peek(({ onceTasks }) => onceTasks.size === 0))
    return { repeated: [], replayed: [] };
  const { source, tasks, restarted } = draft;
  const search = new Search(master, source);
  // Any other plan has already been refused if the archive may lack records.
  if (mode.kind === "fromStart" || source.spec.gang) await search.checkGap(source);
  for (const task of tasks) {
    const kept = draft.recordsOf(task);
    if (kept) await search.compare(task, await kept);
  }
  for (const { value } of restarted) await search.addChild(source, value);
  for (const id of others) await search.addOther(id);
  return { repeated: [...search.repeated.values()], replayed: [...search.replayed] };
}

/** The steps that these tasks would repeat if they started over. */
export async function onceStepsIn(
  master: Master,
  source: Run,
  tasks: readonly number[],
): Promise<string[]> {
  const search = new Search(master, source);
  for (const task of tasks) await search.compare(task, []);
  return [...search.repeated.values()];
}

interface Original {
  readonly number: number;
  /** The tasks that have records, by `originKey`. */
  readonly tasks: ReadonlyMap<string, number>;
}

class Search {
  /** By task and step, so that a thousand equal children make one item. */
  readonly repeated = new Map<string, string>();
  readonly replayed = new Set<string>();
  readonly #master: Master;
  readonly #source: Run;
  readonly #visited = new Set<string>();
  #originals: Promise<Original[]> | undefined;

  constructor(master: Master, source: Run) {
    this.#master = master;
    this.#source = source;
  }

  /** Compares the records of a task with those that its retry begins with. */
  async compare(task: number, kept: readonly StepRecord[]): Promise<void> {
    const source = this.#source;
    const all = await this.#master.archive.steps(source.number, task, 0);
    const stays = new Set(begunIn(kept));
    const values = new Set(kept.filter(({ type }) => type === "value").map(({ name }) => name));
    for (const name of begunIn(all)) {
      if (!stays.has(name)) this.#addStep(source, name);
      else if (!values.has(name)) this.replayed.add(JSON.stringify(name));
    }
    const [had, has] = [accountsFor(all), accountsFor(kept)];
    // A retry inherits the outcome of a call without the ids of its children.
    const inherited = all.some(({ name }) => had.step(name) && !has.step(name))
      ? await this.#recordsOfOriginals(task)
      : [];
    for (const record of [...all, ...inherited]) {
      if (record.type === "invoked" && had.child(record) && !has.child(record))
        await this.addChild(source, record.value);
    }
  }

  async addChild(parent: Run, id: string): Promise<void> {
    if (!(await this.#addRun(id)) && this.#useOf(parent) === "below") this.#addGone(id);
  }

  async addOther(id: string): Promise<void> {
    if (!this.#useOf(this.#source)) return;
    if (!(await this.#addRun(id))) this.#addGone(id);
    else if ((await jobWithId(this.#master.archive, id))?.ended === null)
      this.repeated.set("running", `any that the unfinished retry ${shortId(id)} begins`);
  }

  async checkGap(run: Run): Promise<void> {
    const { archive } = this.#master;
    const [row] = archive.lacks.length > 0 && this.#useOf(run) ? await archive.job(run.id) : [];
    if (row && (await mayHaveLivedInGap(this.#master, row)))
      this.repeated.set("gap", `any of job ${shortId(run.id)} that are missing from the archive`);
  }

  /** Adds all steps in and below a job and its later runs. Returns false if one of these runs is gone. */
  async #addRun(id: string): Promise<boolean> {
    if (this.#visited.has(id)) return true;
    this.#visited.add(id);
    const { archive } = this.#master;
    const run = await jobWithId(archive, id);
    if (!run) return false;
    await this.checkGap(run);
    const mayHaveAny = this.#useOf(run) ?? run.children ?? run.ended === null;
    for (const task of mayHaveAny ? await archive.steppedTasks(run.number) : []) {
      for (const { type, name, value } of await archive.steps(run.number, task, 0)) {
        if (type === "started") this.#addStep(run, name);
        else if (type === "invoked") await this.addChild(run, value);
      }
    }
    return run.retriedBy === undefined || this.#addRun(run.retriedBy);
  }

  /** The records of the earlier runs of a task, as far back as they have its keys. */
  async #recordsOfOriginals(task: number): Promise<StepRecord[]> {
    const own = originKey(this.#source, task);
    let records: StepRecord[] = [];
    for (const { number, tasks } of await (this.#originals ??= this.#findOriginals())) {
      const same = tasks.get(own);
      if (same === undefined) break;
      records = records.concat(await this.#master.archive.steps(number, same, 0));
    }
    return records;
  }

  async #findOriginals(): Promise<Original[]> {
    const { archive } = this.#master;
    const originals: Original[] = [];
    // A retry from the start has no origin.
    for (let run = this.#source; run.spec.origin && run.spec.retryOf !== null;) {
      const original = await jobWithId(archive, run.spec.retryOf);
      if (!original) {
        if (this.#useOf(run) === "below") this.#addGone(run.spec.retryOf);
        break;
      }
      const stepped = await archive.steppedTasks(original.number);
      const tasks = new Map(stepped.map((task) => [originKey(original, task), task]));
      originals.push({ number: original.number, tasks });
      run = original;
    }
    return originals;
  }

  #addStep({ id, spec: { task } }: Run, name: string): void {
    const key = `${task}\n${name}`;
    const where = id === this.#source.id ? "" : ` of ${task} (job ${shortId(id)})`;
    if (!this.repeated.has(key)) this.repeated.set(key, JSON.stringify(name) + where);
  }

  #addGone(id: string): void {
    this.repeated.set(id, `any in or below job ${shortId(id)}, which is no longer retained`);
  }

  #useOf({ spec }: Run): OnceUse | undefined {
    return this.#master.loop.peek((state) => onceUseOf(state, spec.task));
  }
}

function originKey(run: Run, task: number): string {
  const origin = taskOrigin(run, task);
  return `${origin.seed} ${origin.task}`;
}
