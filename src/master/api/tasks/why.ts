// GET /v1/jobs/:job/tasks/:task/why: explains a task's state, its past attempts, and what would let it run.
// The sentences are written here and in the core. The CLI and the dashboard show them unchanged.

import type { Change } from "../../../core/explain/change.ts";
import { explain, type Explanation, type Reason } from "../../../core/explain/explain.ts";
import type { TasksAhead } from "../../../core/explain/tasks-ahead.ts";
import { outlook, type Outlook } from "../../../core/explain/outlook.ts";
import { isStuck } from "../../../core/explain/stuck.ts";
import { quantity, words } from "../../../core/placement/filters.ts";
import { asError } from "../../../lib/as-error.ts";
import { shellWord } from "../../../text/shell/command-line.ts";
import { toolText } from "../../../protocol/compute/tools.ts";
import { taskName } from "../../../protocol/ids.ts";
import { endReasons, type Amounts, type Labels } from "../../../protocol/model.ts";
import { hasStepRetry, outsideSteps } from "../../../protocol/model/steps.ts";
import { capitalized, plural, shortId, timeSpan } from "../../../text/format.ts";
import type { WhyView } from "../../../protocol/views.ts";
import type { AttemptRecord, TaskRecord } from "../../storage/archive/archive.ts";
import { endsAttempt, succeededLate } from "../../storage/archive/ended-attempts.ts";
import { errorField, errorMessage, firstLine } from "../../storage/archive/error-message.ts";
import { inheritedStalls } from "../../health/alerts/check-progress.ts";
import { whyNoRoom } from "../../health/alerts/check-database.ts";
import { memoryReasons } from "../../health/alerts/check-memory.ts";
import { adviceOnEngine } from "../../masters/leading/known-leader.ts";
import type { Master } from "../../wiring/parts.ts";
import type { PoolNews } from "../../controllers/scaling/pool-text.ts";
import { deviceReasons } from "../../workers/held-devices.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { checkArchived, findJob, readJob } from "../jobs/lookup.ts";
import { outcomeReason, runMsOf, unusableOf } from "../jobs/outcome-json.ts";
import { parkedView } from "../../records/parked-view.ts";
import { taskCommand } from "./command-line.ts";
import { readLabel } from "./input-preview.ts";
import { isRunning, noSuchTask, ownLabels, phaseView } from "./view.ts";
import { waitedFor } from "./waited.ts";
import { absentText, fetchReasons } from "./why-data.ts";
import { unreadEventsText } from "../../workers/unread-events.ts";
import { preparingReasons } from "../../workers/why-preparing.ts";
import { toolReasons } from "../../workers/why-tools.ts";
import { hasUnlimitedAttempts, policyOf } from "../../../core/apps/policy.ts";
import { sentenceTime } from "../../../text/local-times.ts";
import { stepsOf } from "../../../core/steps/steps.ts";
import { withCache } from "./why-cache.ts";
import { withDependency } from "./why-dependency.ts";
import { failingTaskOf, whileFailing } from "./why-failing.ts";
import { withOverdue } from "./why-overdue.ts";
import { withDeferredRefusal } from "./why-refused.ts";
import { withStall, type StallFacts } from "./why-stalled.ts";
import { withOutage, withUndo } from "./why-undo.ts";
import { withRetryAdvice } from "./why-retry.ts";

type Outcome = NonNullable<TaskRecord["outcome"]>;

interface Live extends Explanation, Outlook, StallFacts {
  readonly phase?: WhyView["phase"];
  readonly parked: WhyView["parked"];
  readonly stuck: boolean;
  readonly id: string;
  readonly running: boolean;
  /** The job's `retry.attempts`, which only the task's own failures count against. Undefined if they are not counted. */
  readonly tries: number | undefined;
  readonly isGang: boolean;
  readonly mayHold: boolean;
}

export async function handleWhy(
  context: ApiContext,
  { params, query, reply }: Call<"why">,
): Promise<WhyView> {
  const { task } = params;
  const job = await findJob(context, params.job);
  const caused = await withDependency(context, await explained(context, job, task), job, task);
  const undone = await withUndo(context, { job, task }, caused);
  const advised = await withRetryAdvice(context, undone, job, task);
  const running = await withOverdue(context, { job, task }, advised);
  const said = await withUnreadEvents(context, running, job, task);
  // `explained` has already said so if the archive cannot be read.
  const facts = await context.master.archive.facts(job, task).catch(() => []);
  const view = {
    ...(said.state === "succeeded" ? withCache(said, facts) : said),
    ...(await taskCommand(context, job, task)),
    ...(await readLabel(context.master.archive, job, task)),
  };
  return query.waited ? { ...view, waited: await waitedFor(context, view.task, reply) } : view;
}

async function withUnreadEvents({ master }: ApiContext, view: WhyView, job: number, task: number) {
  if (!["succeeded", "failed", "cancelled"].includes(view.state)) return view;
  // `explained` has already said so if the archive cannot be read.
  const text = unreadEventsText(await master.archive.steps(job, task, 0).catch(() => []));
  if (text === undefined) return view;
  const reasons = [...view.reasons, { rule: "unreadEvents", text, workers: [] }];
  return { ...view, verdict: `${view.verdict} ${text}`, reasons };
}

async function explained(context: ApiContext, job: number, task: number): Promise<WhyView> {
  const { master } = context;
  const live = await readJob<Live | string>(
    context,
    job,
    (found, state, time) => {
      if (task >= found.tasks.count) throw noSuchTask(found.id, task);
      const running = isRunning(master, found, task);
      const { conditions } = master.sessions;
      const { progress } = master.health;
      const waits = conditions
        .unstored(state)
        .find((one) => one.job === found.number && one.task === task);
      const [unhealthy, wall] = [conditions.unhealthy(state), context.clock.wall()];
      const known = explain(state, found, task, time, {
        // Only the leader hears which attempts have started.
        ...(master.loop.leads && { started: running }),
        timeText: sentenceTime,
        unhealthy,
        wall,
        [waits?.isRunning ? "stalled" : "unstored"]: waits?.why,
        absent: (hash) => absentText(master, { state, job: found, task }, hash),
      });
      const blocked = master.health.blocked.reason(state, found.number, task);
      const fetches = [
        ...(known.state === "ready" ? toolReasons(state, found) : []),
        ...(blocked === undefined ? [] : [{ rule: "held", text: blocked, workers: [] }]),
        ...memoryReasons({ state, memory: master.memory.masters() }, found, task),
        ...fetchReasons(master, { state, job: found, task }),
        ...preparingReasons(conditions, state, found, task),
        ...deviceReasons(conditions.loads, state, found, task),
      ];
      const pools = known.state === "ready" ? master.pools.newsFor(state, found) : [];
      const said = withPools(known, fetches, pools);
      const ahead = outlook(state, found, task, time, { unhealthy, wall });
      const cannotBeHelped = said.state === "ready" && !pools.some(({ helps }) => helps);
      const stuck = cannotBeHelped && isStuck(state, found, unhealthy);
      // A finished step resets the failure count, so the number of attempts does not show how many are left.
      const isUncounted =
        found.spec.serves ?? stepsOf(found, task) ?? hasUnlimitedAttempts(state, found);
      const tries = isUncounted ? undefined : policyOf(state, found.spec).retry.attempts;
      return {
        id: found.id,
        running,
        tries,
        mayHold: found.spec.onFailure === "ask",
        isGang: found.gang !== undefined,
        stuck,
        parked: parkedView(found, state, task),
        stall: progress.judge(state, time, found, task),
        hasInheritedStall: inheritedStalls(state, progress).has(found.spec.queue),
        ...phaseView(found, task),
        ...whileFailing({ ...said, ...ahead }, failingTaskOf(master, state, found)),
      };
    },
    ({ id }) => id,
  );
  if (typeof live === "string") {
    await checkArchived(context, job);
    return retired(live, task, await master.archive.task(job, task));
  }
  // People ask most when the disk is full, so an archive error must not hide what the state knows.
  const record = await master.archive.task(job, task).catch(asError);
  if (!(record instanceof Error)) return alive(master, live, task, record);
  const view = alive(master, live, task, { outcome: undefined, attempts: [] });
  const text = `Its earlier attempts cannot be read: ${record.message}.`;
  return { ...view, reasons: [...view.reasons, { rule: "archive", text, workers: [] }] };
}

/** If autoscaling pools are handling the task, their status replaces the advice to start a worker. */
function withPools(
  known: Explanation,
  fetches: readonly Reason[],
  pools: readonly PoolNews[],
): Explanation {
  const machines = pools.map(({ text }) => ({ rule: "machines", text, workers: [] }));
  const [first] = machines;
  if (!first) {
    const verdict = fetches[0]?.text ?? known.verdict;
    return { ...known, verdict, reasons: [...fetches, ...known.reasons] };
  }
  const others = known.reasons.filter(({ rule }) => rule !== "workers");
  const verdict = `${others.length > 0 ? known.verdict : "No worker has joined."} ${first.text}`;
  return { ...known, verdict, reasons: [...others, ...machines] };
}

function alive(master: Master, live: Live, task: number, record: TaskRecord): WhyView {
  if (record.outcome)
    return ended(taskName(live.id, task), record.outcome, attemptsOf(record, live));
  const stopped = journalReason(master, live);
  const view: WhyView = {
    ...whyView(live.id, task, stopped ? whileStopped(live, stopped) : live),
    state: live.running ? "running" : live.state,
    ...(live.phase && { phase: live.phase }),
    ...(live.parked && { parked: live.parked }),
    stuck: live.stuck || live.parked?.stuck || (stopped !== undefined && live.state === "ready"),
    attempts: attemptsOf(record, live),
  };
  if (stopped) return view;
  return withStall(withOutage(withDeferredRefusal(view, record.attempts), record.attempts), live);
}

/** While nothing is started, there is no forecast, and more room would not help. */
function whileStopped(live: Live, stopped: Reason): Live {
  const reasons = [stopped, ...live.reasons.filter(({ rule }) => rule !== "order")];
  const change = live.stuck ? live.change : [];
  return { ...live, verdict: stopped.text, reasons, forecast: null, change };
}

/** The view of what the core says about a task. */
export function whyView(
  job: string,
  task: number,
  said: Explanation & Outlook,
): Omit<WhyView, "attempts"> {
  const { state, verdict, reasons, ahead, forecast, change } = said;
  return {
    task: taskName(job, task),
    state,
    verdict,
    reasons: reasons.map((reason) => ({ ...reason, workers: [...reason.workers] })),
    line: ahead && { tasks: ahead.tasks, jobs: ahead.jobs, text: aheadText(ahead) },
    forecast,
    change: change.map(toStep),
  };
}

function retired(id: string, task: number, record: TaskRecord): WhyView {
  if (!record.outcome) throw noSuchTask(id, task);
  return ended(taskName(id, task), record.outcome, attemptsOf(record, {}));
}

function ended(task: string, outcome: Outcome, attempts: WhyView["attempts"]): WhyView {
  const { state } = outcomeReason(outcome.code);
  const step = state === "failed" ? errorField(outcome.value, "endedBy") : undefined;
  const where =
    step === undefined || step === outsideSteps ? "" : ` in step ${JSON.stringify(step)}`;
  const verdict = `It has finished${where}: ${endText(outcome)}.`;
  const reasons = [{ rule: "ended", text: verdict, workers: [] }];
  return { task, state, verdict, reasons, line: null, forecast: null, change: [], attempts };
}

/** Reports that the journal keeps a task from starting or from recording. The core cannot, since that is not in the state. */
function journalReason(master: Master, { state }: Live): Reason | undefined {
  if (state !== "ready" && state !== "assigned") return undefined;
  const advice = adviceOnEngine(master);
  const away = advice && `No work is being started or recorded: ${advice}`;
  const text = away ?? (state === "ready" ? whyNoRoom(master) : undefined);
  return text === undefined ? undefined : { rule: "journal", text, workers: [] };
}

function aheadText({ tasks, jobs, hasOwn }: TasksAhead): string {
  if (tasks === 0) return "Nothing is ahead of it.";
  const whose = jobs > 0 ? [plural(jobs, "other job")] : [];
  if (hasOwn) whose.push(jobs > 0 ? "its own" : "its own job");
  return `${plural(tasks, "task")} ${tasks === 1 ? "is" : "are"} ahead of it, from ${whose.join(" and ")}.`;
}

// ── what would let it run ────────────────────────────────────────────────────────────────

/** Turns a suggested change into a sentence and a command. */
export function toStep(change: Change): WhyView["change"][number] {
  switch (change.kind) {
    case "release":
      return {
        text: "If it needs no new version to continue, release it.",
        command: `skein job release ${shortId(change.job)}`,
      };
    case "resume":
      return {
        text: `Resume queue "${change.queue}".`,
        command: `skein queue resume ${change.queue}`,
      };
    case "runningMax":
      return {
        text: `Allow queue "${change.queue}" to run ${plural(change.to, "task")} concurrently.`,
        command: `skein queue set ${change.queue} --running-max ${change.to}`,
      };
    case "undrain":
      return {
        text: `Allow worker ${change.worker} to accept work again.`,
        command: `skein worker uncordon ${change.worker}`,
      };
    case "label":
      return {
        text: `Restart worker ${change.worker} with ${labelText(change.labels) || "this version of Skein"}.`,
        command: `skein worker --id ${change.worker}${labelOptions(change.labels)}`,
      };
    case "openFiles":
      return {
        text: `Restart worker ${change.worker} with a higher limit on open files, or start another worker.`,
        command: `ulimit -n 65536 && skein worker --id ${change.worker}`,
      };
    case "slotsMax":
      return {
        text: `Restart worker ${change.worker} with a limit of ${change.to} processes, if it has enough memory, or start another worker.`,
        command: `skein worker --id ${change.worker} --slots-max ${change.to}`,
      };
    case "concurrency":
      return {
        text: `Raise the concurrency of ${change.of} "${change.name}" in the code of app ${change.app}.`,
        command: `worker.setConcurrency({ ${change.of}: "${change.name}" }, ${change.to})`,
      };
    case "host": {
      const labels = labelText(change.labels);
      return {
        text: `Start a process of app ${change.app} that handles task ${change.task}${labels && `, with ${labels}`}. To see its tasks and workers:`,
        command: "skein app list",
      };
    }
    case "parentWorkers":
      return {
        text: `Start ${change.count === 1 ? "another worker" : `${change.count} more workers`}. A flow that waits for days needs no process if it submits its next job with a delay and returns.`,
        command: `skein worker${amountOptions(change.amounts)}${labelOptions(change.labels)}`,
      };
    case "worker": {
      const { amounts, labels, task } = change;
      const [has, app] = task ? [`, whose app defines task ${task}`, " --app FILE"] : ["", ""];
      return {
        text: `Start another worker with at least ${needText(amounts, labels)}${has}.`,
        command: `skein worker${app}${amountOptions(amounts)}${labelOptions(labels)}`,
      };
    }
  }
}

function needText(amounts: Amounts, labels: Labels): string {
  const parts = Object.entries(amounts).map(([name, amount]) => words(name, amount));
  if (labelText(labels) !== "") parts.push(labelText(labels));
  return parts.length === 0 ? "a free slot" : parts.join(", ");
}

function labelText(labels: Labels): string {
  return Object.entries(ownLabels(labels))
    .map(
      ([name, value]) => toolText(name, value)?.concat(" on its PATH") ?? `label ${name}=${value}`,
    )
    .join(", ");
}

function amountOptions(amounts: Amounts): string {
  return Object.entries(amounts)
    .map(([name, thousandths]) => {
      if (name === "cpu") return ` --cpus ${Math.ceil(thousandths / 1_000)}`;
      const whole = Math.ceil(thousandths / 1_000);
      if (name === "memory") return ` --memory ${quantity(name, whole * 1_000).replace(" ", "")}`;
      return ` --amount ${name}=${whole}`;
    })
    .join("");
}

function labelOptions(labels: Labels): string {
  return Object.entries(ownLabels(labels))
    .filter((label) => !toolText(...label))
    .map(([name, value]) => ` --label ${shellWord(`${name}=${value}`)}`)
    .join("");
}

// ── what became of its attempts ──────────────────────────────────────────────────────────

/** Describes each ended attempt, in order: why it ended and why the task was retried. */
function attemptsOf(
  { attempts, outcome }: TaskRecord,
  { tries, mayHold, isGang, state }: Partial<Live>,
) {
  const waits = state === "backoff" || state === "ready";
  let failures = 0;
  const told = attempts
    .toSorted((a, b) => a.attempt - b.attempt)
    .map((record, i) => {
      const isLast = waits && i === attempts.length - 1;
      if (record.charged && record.code !== endReasons.workerLost.code) failures++;
      const { attempt, worker } = record;
      if (outcome && succeededLate(record, outcome)) {
        const text = `${finalAttemptText(outcome)} Its worker reported this late.`;
        return { attempt, worker, text };
      }
      return {
        attempt,
        worker,
        text: isGang
          ? memberText(record)
          : attemptText(record, { failures, tries, mayHold, isLast }),
      };
    });
  if (outcome && endsAttempt(outcome, attempts)) {
    const { attempt, worker } = outcome;
    told.push({ attempt, worker, text: finalAttemptText(outcome) });
  }
  return told;
}

function finalAttemptText(outcome: Outcome): string {
  // Only a worker measures the run time, and the leader ends a cancelled task without its report.
  const ran = outcome.worker === "" ? "" : ` It ran for ${timeSpan(runMsOf(outcome))}.`;
  return `${capitalized(endText(outcome))}.${ran}`;
}

/** Describes the outcome, with the first line of its error. */
function endText({ code, value }: Outcome): string {
  const { state, text } = outcomeReason(code);
  if (state !== "succeeded") return withDetail(text, errorMessage(value));
  const unusable = unusableOf({ code, value });
  return unusable === undefined ? text : withDetail(`${text} that could not be stored`, unusable);
}

/** A detail that restates the reason replaces it. */
function withDetail(reason: string, detail: string | undefined): string {
  if (detail === undefined) return reason;
  const line = firstLine(detail).replace(/\.$/, "");
  return line.startsWith(reason) ? line : `${reason}: ${line}`;
}

interface Tally {
  readonly failures: number;
  readonly tries: number | undefined;
  readonly mayHold: boolean | undefined;
  /** The next attempt has not begun. */
  readonly isLast: boolean;
}

function attemptText(record: AttemptRecord, { failures, tries, mayHold, isLast }: Tally): string {
  const { code, charged } = record;
  const reason = capitalized(withDetail(outcomeReason(code).text, errorMessage(record.error)));
  // It is unknown how far the attempt got, because a worker's last reports are lost with it.
  if (code === endReasons.workerLost.code)
    return `${reason}. The attempt may have run, in part or in full.`;
  if (!charged) return `${reason}. This does not count as a failure.`;
  // The task's limit does not apply to a step that has tries left.
  const limit = record.error && hasStepRetry(record.error) ? undefined : tries;
  // A permanent failure is an outcome, unless the job holds failed tasks.
  const wasHeld = (mayHold && failures >= (limit ?? Infinity)) || !outcomeReason(code).retry;
  // Steps have their own counts, so a task may be retried although its failures have reached the limit.
  const isWithin = limit !== undefined && (wasHeld ? failures <= limit : failures < limit);
  const of = isWithin ? ` of ${limit}` : "";
  const then = wasHeld
    ? "it was held for a manual retry"
    : `it ${isLast ? "will be" : "was"} retried`;
  return `${reason}. Failure ${failures}${of}; ${then}.`;
}

/** Failures are counted for the entire gang, so one member's attempts do not show the failure count. */
function memberText({ code, charged, error }: AttemptRecord): string {
  const counts = charged ? " This counts as one failure of its gang." : "";
  return `${capitalized(withDetail(outcomeReason(code).text, errorMessage(error)))}.${counts}`;
}
