// Continues a submitted child that has failed, or that a manual retry of its parent has inherited (F2).
//
// As for an invoked child, the new run is a retry of the last one. But its parent reads it through an ordinary handle,
// by task numbers and references. So it has all of the child's tasks, and those that have succeeded get their results
// before any starts.

import { awaitsInputs } from "../../../../core/flows/children.ts";
import type { AttemptName } from "../../../../core/flows/flow.ts";
import type { ProgressRequest } from "../../../../core/flows/progress.ts";
import type { EarlierRuns } from "../../../../core/jobs/create.ts";
import type { Submitted } from "../../../../core/jobs/submit.ts";
import { refuse, type Refusal } from "../../../../core/refusal.ts";
import type { State } from "../../../../core/state.ts";
import { SkeinError } from "../../../../protocol/errors.ts";
import { limits } from "../../../../protocol/limits.ts";
import { childName } from "../../../../protocol/model/steps.ts";
import { decodeOutcomes, outcomeItem } from "../../../../protocol/outcome-block.ts";
import type { Position } from "../../../../protocol/outcome-stream.ts";
import { propose, readState } from "../../../deciding/loop/propose.ts";
import { decisionOn } from "../../../lineage/decisions.ts";
import { failedTasks, jobWithId } from "../../../lineage/load.ts";
import type { Master } from "../../../wiring/parts.ts";
import type { ApiContext } from "../../http/handler.ts";
import { fromStartHint, packedCopy } from "../../../records/retry-copy.ts";
import { withFirstRuns } from "../child-identity.ts";
import { requestSubmit } from "../dependencies.ts";
import { withFiles } from "../../../../protocol/lines.ts";
import { securePayloads } from "../named-payloads.ts";
import { outcomeReason, storedOf } from "../outcome-json.ts";
import { locksOfLine } from "../retry-named.ts";
import { risksOfBatchKeys } from "../../../retries/batch-keys.ts";
import { runsOf, type Run } from "../../../retries/chain.ts";
import { plannedSpec, planRetry, type RetryPlan } from "../../../retries/plan.ts";
import { StillStopping, whenStopped } from "../../../retries/stopping.ts";

type Decision = Parameters<typeof requestSubmit>[1];

/** Proposes a submit again, together with the earlier runs that the core has asked for. */
export function submitWithRuns(
  context: ApiContext,
  decision: Decision,
  bytes: number,
): Promise<Submitted> {
  const { master, clock, idLocks } = context;
  const ask = (earlier?: EarlierRuns) =>
    new Promise<Submitted>((resolve) => {
      requestSubmit(context, { ...decision, earlier }, bytes, resolve);
    });
  const decide = async () => {
    let answer = await ask();
    while (!answer.ok && answer.lookUp) {
      const { lookUp } = answer;
      const found = await earlierRuns(master, decision, lookUp);
      // A manual retry of the child must not begin between the lookup and the decision.
      const recheck = async () => ask(await earlierRuns(master, decision, lookUp));
      answer = found.spec
        ? await idLocks.holding(await locksOfLine(context, found.run), recheck)
        : await ask(found);
    }
    return answer;
  };
  // Equal submits would all look up the same child, which only one of them can get.
  const { job, task, work } = decision.parent ?? {};
  return whenStopped(clock, () => idLocks.holding([`/submit ${job}/${task} ${work}`], decide));
}

async function earlierRuns(
  master: Master,
  { spec, parent }: Decision,
  { first, final }: NonNullable<Refusal["lookUp"]>,
): Promise<EarlierRuns> {
  // This waits for the current batch, so the archive has all runs.
  const term = await readState(master, (state) => state.term);
  if (final !== undefined) return { first, term, run: (await findRun(master, final)).number };
  const [original, ...retries] = await runsOf(master, { name: childName(first), value: first });
  const done = [original, ...retries].find(
    (run) => run.state === "succeeded" && (run.spec.childOf ?? run.tasks === original.tasks),
  );
  if (done) return { first, term, run: done.number };
  // A run that was stopped while it was open has done nothing, and may lack progress.
  const last = retries.findLast((run) => !(run.incomplete && run.spec.childOf)) ?? original;
  if (last.ended === null) throw stillRunning(last);
  // Only a forced retry runs such a child again, so its failure stands (Q26).
  if (await decisionOn(master.archive, last)) return { first, term, run: last.number };
  const { plan } = await planRun(master, last.id);
  // The retry that has inherited a child was checked for its branches and batches, but a next attempt was not.
  const isUnchecked = last.number > (parent?.job ?? 0);
  const needsForce =
    isUnchecked &&
    (plan.branches.some(({ finalError }) => !finalError) ||
      (await risksOfBatchKeys(master, last, plan.tasks)).length > 0);
  if (plan.repeats.length > 0 || needsForce) return { first, term, run: last.number };
  // A command has no keys, but the core holds back only a child with an origin.
  const origin = plan.origin ?? { seed: first };
  const all = [original, ...retries].map(({ number }) => number);
  return { first, term, run: last.number, all, spec: plannedSpec(spec, { ...plan, origin }) };
}

/** A manual retry may need the parent's permit, so the parent must not wait for one forever. */
function stillRunning({ id, spec }: Run): StillStopping {
  if (spec.childOf) return new StillStopping(id);
  const message = `Job ${id} is a manual retry of this child, and has not finished.`;
  const hint = "Wait for it to finish, or cancel it. The parent's next attempt reuses its work.";
  return new StillStopping(id, refuse("conflict", message, { hint }));
}

interface PlacedRun {
  readonly run: Run;
  /** The number that each of its tasks has in the child. */
  readonly positions: Uint32Array;
}

/** Plans the run that follows `last`. `runs` begins with the newest that has all tasks, and the rest are manual retries. */
async function planRun(master: Master, last: string) {
  let whole = await findRun(master, last);
  const chain = [whole];
  while (!whole.spec.childOf) chain.unshift((whole = await findRun(master, whole.retryOf ?? "")));
  const runs: PlacedRun[] = [];
  let positions = Uint32Array.from({ length: whole.tasks }, (_, task) => task);
  let tasks: Uint32Array = positions;
  for (const run of chain) {
    const before = positions;
    runs.push({ run, positions: before });
    tasks = run.spec.gang ? before : await failedTasks(master.archive, run.number);
    positions = tasks.map((task) => before[task] ?? 0);
  }
  const plan = await planRetry(master, chain.at(-1) ?? whole, tasks, {
    kind: "submitted",
    positions,
  });
  return { whole, runs, positions, plan };
}

async function findRun(master: Master, id: string): Promise<Run> {
  const run = await jobWithId(master.archive, id);
  if (run) return run;
  const message = `Job ${id}, a child of this task, is no longer retained, so its progress is unknown.`;
  throw new SkeinError("archive_gone", message, { hint: fromStartHint });
}

/** Whether the job is a new run of a submitted child that still waits for `startRun`. */
export function awaitsProgress(state: State, number: number): boolean {
  const job = state.jobs.get(number);
  return job?.spec.firstRun !== undefined && awaitsInputs(job);
}

/**
 * Adds the progress of the earlier runs to a new one that has all its inputs, and closes it. If they came in parts, they
 * may differ from the earlier ones, and the attempt then starts over. Any later request can finish an interrupted one.
 */
export function startRun(context: ApiContext, number: number, start: Start): Promise<void> {
  return context.idLocks.holding([`/start ${number}`], () => fillRun(context, number, start));
}

interface Start {
  readonly from: AttemptName | undefined;
  readonly inParts: boolean;
}

async function fillRun(context: ApiContext, number: number, { from, inParts }: Start) {
  const { master, watch } = context;
  const own = await readState(master, (state) => {
    const job = awaitsProgress(state, number) ? state.jobs.get(number) : undefined;
    return job && { number, spec: job.spec, tasks: job.tasks.count };
  });
  if (!own) return;
  watch.opened(number);
  const { whole, runs, positions, plan } = await planRun(master, own.spec.retryOf ?? "");
  const differs = inParts && !(await haveSameInputs(master, own, whole));
  for (const source of differs ? [] : [stepsOf(master, plan, positions), resultsOf(master, runs)]) {
    for await (const { bytes, ...progress } of source) {
      await secure(master, whole, progress);
      await propose(master, { kind: "progress", job: number, ...progress }, bytes + 256);
      watch.touch(number);
    }
  }
  await propose(master, { kind: "close", job: number, parts: null, differs, from });
}

type Inputs = Pick<Run, "number" | "tasks"> & { readonly spec: Pick<Run["spec"], "after"> };

/** An incomplete job has only the first inputs. */
async function haveSameInputs(master: Master, own: Inputs, earlier: Run): Promise<boolean> {
  if (earlier.incomplete ? own.tasks < earlier.tasks : own.tasks !== earlier.tasks) return false;
  const { archive, loop } = master;
  const linesOf = ({ spec }: Inputs, bytes: Uint8Array) =>
    loop.peek((state) => withFirstRuns(state, spec.after, bytes));
  for (let first = 0, count = inputsAtOnce; first < earlier.tasks;) {
    const old = await archive.inputs(earlier.number, first, Math.min(count, earlier.tasks - first));
    const now = await archive.inputs(own.number, first, old.count);
    if (now.count === 0) return false;
    // Large lines shorten a read.
    count = now.count;
    if (count < old.count) continue;
    if (Buffer.compare(linesOf(earlier, old.bytes), linesOf(own, now.bytes)) !== 0) return false;
    first += count;
  }
  return true;
}

const inputsAtOnce = 4_096;

type Progress = Pick<ProgressRequest, "results" | "steps" | "payloads">;
type Slices = AsyncGenerator<Progress & { readonly bytes: number }>;

async function* stepsOf(master: Master, plan: RetryPlan, positions: Uint32Array): Slices {
  let steps: Progress["steps"][number][] = [];
  let bytes = 0;
  for (const [index, task] of plan.tasks.entries()) {
    const records = await plan.recordsOf(task);
    if (!records?.length) continue;
    const copy = await packedCopy(master, records);
    steps.push({ at: positions[index] ?? 0, ...copy });
    bytes += JSON.stringify(copy).length;
    if (bytes < limits.partBytesMax) continue;
    yield { steps, results: [], payloads: [], bytes };
    [steps, bytes] = [[], 0];
  }
  if (steps.length > 0) yield { steps, results: [], payloads: [], bytes };
}

async function* resultsOf(master: Master, runs: readonly PlacedRun[]): Slices {
  for (const { run, positions } of runs) {
    // The members of a gang can only run together.
    if (run.spec.gang && runs.at(-1)?.run.state !== "succeeded") continue;
    // A stored result may refer to files, which only the payloads of its job show.
    const unnamed = master.loop.peek(({ jobs, kept }) =>
      Array.from(
        jobs.get(run.number)?.payloads ?? kept.get(run.number)?.uses ?? [],
        ([one]) => one,
      ),
    );
    let missing = run.counts.succeeded;
    for await (const block of blocksOf(master, run)) {
      const results = block
        .filter(({ code }) => outcomeReason(code).state === "succeeded")
        .map((one) => ({ ...one, task: positions[one.task] ?? 0 }));
      missing -= results.length;
      if (results.length === 0) continue;
      const named = results.flatMap((one) => storedOf(one)?.hash ?? withFiles([], one.value));
      const inner = results.some(storedOf) ? unnamed.splice(0, limits.sliceTasksMax) : [];
      const payloads = [...new Set([...named, ...inner])];
      const bytes = results.reduce((sum, { value }) => sum + value.length + 8, 0);
      yield { results, steps: [], payloads, bytes: bytes + payloads.length * 140 };
    }
    // After a failover, the archive may have a gap. The tasks whose results it lacks would run again.
    if (missing > 0) throw progressIsGone(run);
  }
}

/** Yields the outcomes of a job, a page of blocks at a time. */
async function* blocksOf({ archive }: Master, { number }: Run) {
  for (let at: Position | undefined = { index: 0, n: 0 }; at;) {
    const page = await archive.blocks(number, at, limits.partBytesMax);
    yield page.flatMap(({ block }) => {
      const columns = decodeOutcomes(block);
      return Array.from({ length: columns.count }, (_, i) => outcomeItem(columns, i));
    });
    at = page.at(-1);
  }
}

/** Replaces `payload_missing`, because the submit's client would try to upload a payload that only the earlier run had. */
async function secure(master: Master, run: Run, { payloads, steps }: Progress) {
  const hashes = [...payloads, ...steps.flatMap((copy) => copy.payloads)];
  await securePayloads(master, hashes, { scratch: run.spec.scratch }).catch((cause: unknown) => {
    if (!(cause instanceof SkeinError && cause.code === "payload_missing")) throw cause;
    throw progressIsGone(run, cause);
  });
}

function progressIsGone({ id }: Run, cause?: SkeinError): SkeinError {
  const message = `A result or a step's value of job ${id}, a child of this task, is no longer stored.`;
  return new SkeinError("archive_gone", message, { hint: fromStartHint, cause });
}
