// Creates the jobs of hooks. Pending occurrences are in the state, and one batch contains both the jobs and the entry
// that removes their occurrences. So each occurrence gets exactly one job, even across a failover (C6).

import type { JobId } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { sharingLabel, type JobSpec } from "../../protocol/model.ts";
import { hooksQueue, webhookTask } from "../../protocol/model/hooks.ts";
import { namedSpec } from "../apps/named-spec.ts";
import { asciiJson } from "../ascii-json.ts";
import type { Actor } from "../audit.ts";
import type { Effect } from "../effect.ts";
import { present } from "../invariants.ts";
import type { SubmitRequest } from "../jobs/create.ts";
import { labelsText } from "../jobs/kinds.ts";
import { submit } from "../jobs/submit.ts";
import type { Answer, Refusal } from "../refusal.ts";
import { checkSubmitter } from "../schedules/fire.ts";
import type { Job, State } from "../state.ts";
import { causeOfHookJob, withCause } from "../steps/causes.ts";
import { addTimer } from "../timers.ts";
import { emit, type Turn } from "../turn.ts";
import type { Hook, HookFired, HookInput, HookSettings } from "./hook.ts";
import { bytesPerOccurrence } from "./occurrences.ts";
import { lossAfter } from "../lost-commits/exposure.ts";

/** Returns true if more are due than this turn may make. */
export function fireHooks(turn: Turn): boolean {
  const isDue = ({ waiting, paused, nextTime }: Hook) =>
    waiting.length > 0 && paused === null && nextTime <= turn.time;
  const due = [...turn.state.hooks.values()].filter(isDue);
  // Each gets its share, so that a flood for one hook does not hold up the others.
  for (const hook of due) fireHook(turn, hook, Math.ceil(limits.hookJobsAtOnce / due.length));
  return due.some(isDue);
}

function fireHook(turn: Turn, hook: Hook, most: number): void {
  const { name, settings } = hook;
  const isWebhook = settings.target.kind === "webhook";
  const made = checkSubmitter(turn, settings.by) ?? specOfHook(turn.state, name, settings);
  const jobs: JobId[] = [];
  let refusal: Refusal | undefined = made.ok ? undefined : made;
  for (const { cause: ofEnded, ...occurrence } of hook.waiting.slice(0, isWebhook ? 1 : most)) {
    if (refusal || !made.ok) break;
    const id = jobIdOf(turn);
    const input = isWebhook ? callOf(hook, id) : { skeinHook: name, occurrences: [occurrence] };
    const cause =
      "job" in occurrence
        ? causeOfHookJob(ofEnded ?? occurrence.job, occurrence.type, made.spec)
        : undefined;
    refusal = submitOne(turn, { id, spec: withCause(made.spec, cause) }, hook, input);
    if (!refusal) jobs.push(id);
  }
  const pauseMs = refusal ? limits.hookRetryMs : isWebhook ? limits.webhookQuietMs : 0;
  const rest = { refused: refusal?.message ?? null, nextTime: turn.time + pauseMs };
  emit(turn, { kind: "hookFired", v: 1, name, jobs, ...rest });
}

/** The settings of a hook's jobs. A task's own concurrency key stays, because it may guard something else. */
export function specOfHook(
  state: State,
  name: string,
  { target, by }: HookSettings,
): Answer<{ spec: JobSpec }> {
  const made = target.kind === "task" ? namedSpec(state, target.task, {}, by) : undefined;
  if (made && !made.ok) return made;
  const own = made ? unbatched(made.spec) : webhookSpec;
  const concurrency = own.concurrency ?? { key: `hook:${name}`, limit: limits.hookRunningMax };
  const labels = { hook: name };
  return { ok: true, spec: { ...own, queue: hooksQueue, concurrency, labels, by, hook: name } };
}

/** An attempt fetches its event itself, so a batch task gets one event at a time. */
function unbatched(spec: JobSpec): JobSpec {
  if (!spec.batch) return spec;
  const { batch: _batch, keysFrom, ...others } = spec;
  return keysFrom ? { ...others, keysFrom: { ...keysFrom, batch: undefined } } : others;
}

const webhookSpec: JobSpec = {
  task: webhookTask,
  code: { kind: "webhook" },
  queue: hooksQueue,
  // It overtakes the jobs of other hooks, and the reservations of tasks that wait for a cpu.
  priority: 1_000,
  needs: {
    // It needs no cpu, so that an alarm does not wait for the tasks that it may be about.
    amounts: { memory: 192_000 },
    // Webhooks and slot sharing were added in the same release, so this label selects the workers that support webhooks.
    required: { [sharingLabel.name]: sharingLabel.value },
    preferred: {},
  },
  timeouts: { queuedMs: 0, runMs: 0, silenceMs: 0 },
  retry: {
    attempts: limits.webhookAttempts,
    backoffMs: 15_000,
    backoffMaxMs: 3_600_000,
    finalErrors: ["WebhookGone"],
  },
  onFailure: "continue",
  concurrency: null,
  fenced: false,
  delayMs: 0,
  labels: {},
  after: [],
  encoding: "json",
  ifClientGone: "close",
  namespace: "default",
  by: "",
  parent: null,
  retryOf: null,
  group: null,
};

/**
 * The core has no random numbers. So the id is the wall clock and the job's number, mixed as in SplitMix64. The
 * mix is reversible, so no two ids are equal, and the clock sets a restored cluster apart from its original.
 */
export function jobIdOf({ wall, state }: Turn): JobId {
  const cut = (value: bigint) => BigInt.asUintN(64, value);
  let id = cut((BigInt(wall) << 22n) | BigInt(state.nextJob % 2 ** 22));
  id = cut((id ^ (id >> 30n)) * 0xbf58476d1ce4e5b9n);
  id = cut((id ^ (id >> 27n)) * 0x94d049bb133111ebn);
  return (id ^ (id >> 31n)).toString(16).padStart(16, "0");
}

/** One webhook call covers all pending occurrences (C8). */
function callOf({ name, waiting, more }: Hook, id: JobId): HookInput {
  const counts = { ...more };
  for (const { type } of waiting) counts[type] = (counts[type] ?? 0) + 1;
  // An occurrence has a cause if the hook's target was a task when it occurred.
  const occurrences = waiting
    .slice(0, limits.webhookExamplesMax)
    .map(({ cause: _cause, ...one }) => one);
  return { skeinHook: name, occurrences, id, counts };
}

function submitOne(
  turn: Turn,
  job: Pick<SubmitRequest, "id" | "spec">,
  hook: Hook,
  input: HookInput,
): Refusal | undefined {
  const bytes = asciiJson(input, "\n");
  const parts = [{ bytes, count: 1, sum: bytes.length, payloads: [] }];
  const rest = { open: false, archived: new Map<string, string>(), strictQueues: false, due: true };
  const trigger = triggerOf(turn.state, hook, input);
  const answer = submit(turn, { kind: "submit", ...job, key: null, parts, trigger, ...rest });
  return answer.ok ? undefined : answer;
}

/**
 * A hook from before a commit loss still creates its jobs, but they count as predating the loss, so that the
 * acknowledgement lists them (X31). A job about an alert is never held back, or the loss itself would not be reported.
 */
function triggerOf(state: State, { setWall }: Hook, { occurrences }: HookInput) {
  const [first] = occurrences;
  if (!first || occurrences.some((one) => "trouble" in one)) return undefined;
  return lossAfter(state, setWall, hooksQueue) ? { ...first, wall: setWall } : first;
}

export function applyHookFired(state: State, entry: HookFired, effects: Effect[]): void {
  const { name, jobs, refused, nextTime } = entry;
  const hook = present(state.hooks.get(name), `hook ${name}`);
  const job = jobs.at(-1);
  if (job !== undefined) {
    const isWebhook = hook.settings.target.kind === "webhook";
    const done = hook.waiting.splice(0, isWebhook ? hook.waiting.length : jobs.length);
    state.bytes -= done.length * bytesPerOccurrence;
    if (isWebhook) hook.more = {};
    hook.last = { job, wall: state.wall };
    hook.jobs += jobs.length;
  }
  if (refused !== null && hook.refused === null) {
    effects.push({ kind: "note", note: { about: "hook.refused", name, why: refused } });
  }
  hook.refused = refused;
  hook.nextTime = nextTime;
  if (nextTime > state.time) addTimer(state.timers, { at: nextTime, kind: "hook" });
}

/** The `hook` of what a hook's job submits. No hook can have this name. */
const descendant = ":descendant";

/** A job that is submitted by a hook's job fires no hooks either, even if it is not a child (C7). */
export function withHookOfSender(
  state: State,
  request: SubmitRequest & { readonly actor?: Actor | undefined },
): SubmitRequest {
  const sender = request.parent ?? request.actor?.taskToken;
  const isFromHook = sender && state.jobs.get(sender.job)?.spec.hook !== undefined;
  // The retry of a hook's job remains that hook's, whoever asks for it.
  if (!isFromHook || request.spec.hook !== undefined) return request;
  return { ...request, spec: { ...request.spec, hook: descendant } };
}

/** Whether a hook made the job, or the one that it retries. Only then does its input name occurrences (C9). */
export function isHookJob({ spec, labels, callerId }: Job): boolean {
  const { hook, queue } = spec;
  if (hook === undefined || hook === descendant) return false;
  // Version 0.7.0 gave descendants the hook's own name. They differ from what `specOfHook` makes in the rest.
  return queue === hooksQueue && callerId === "" && labels === labelsText({ hook });
}
