// Records who requested a change, in the same batch as the change (D8). A request that is refused or changes nothing is
// not recorded, so a repeated request is recorded only once. Submits and tokens need no `asked` entry, because their own
// entries name the actor.

import type { Effect } from "./effect.ts";
import type { Asked } from "./entry.ts";
import type { State } from "./state.ts";
import { emit, type Turn } from "./turn.ts";
import type { RetryHeldRequest } from "./flows/holding.ts";
import type { ForgetWorkerRequest } from "./workers/forget-worker.ts";
import type { SetQueueRequest } from "./jobs/queue.ts";
import type { CancelJobRequest, CancelTaskRequest } from "./jobs/stop.ts";
import type { CloseRequest } from "./jobs/create.ts";
import { isDraining, type DrainRequest } from "./workers/worker.ts";
import type { ChangeJobRequest } from "./ids/change.ts";
import type { MarkTaskRequest } from "./jobs/mark.ts";
import type { AppScope } from "../protocol/access/app-scope.ts";
import type { ReleaseParkedRequest } from "./parking/park.ts";

/** The holder of the token that a request came with. */
export interface Actor {
  readonly name: string;
  /** The token's hash. The cluster's own token has none, and neither has a task token. */
  readonly hash?: string | undefined;
  /** The attempt whose task token it is. */
  readonly taskToken?: { readonly job: number } | undefined;
  /** Only an app's token and its task tokens have this. */
  readonly scope?: AppScope | undefined;
}

type Audited =
  | RetryHeldRequest
  | ReleaseParkedRequest
  | CancelJobRequest
  | ChangeJobRequest
  | CancelTaskRequest
  | MarkTaskRequest
  | CloseRequest
  | SetQueueRequest
  | DrainRequest
  | ForgetWorkerRequest;

type Action = Pick<Asked, "what" | "on">;

/** Decides a request by `command`, and adds `asked` if it changed something. */
export function audited<R extends Audited, A>(
  turn: Turn,
  request: R & { readonly actor?: Actor | undefined },
  command: (turn: Turn, request: R) => A,
): A {
  const { state, entries } = turn;
  if (!request.actor || !keepsAudit(state)) return command(turn, request);
  const action = actionOf(state, request);
  const [count, before] = [entries.length, settingsOf(state, request)];
  const answer = command(turn, request);
  const changed = before === null ? entries.length > count : before !== settingsOf(state, request);
  if (action && changed) noteAsked(turn, { ...action, actor: request.actor });
  return answer;
}

/** A cluster that has only its own token keeps no audit, because all requests have the same actor. */
export function keepsAudit(state: State): boolean {
  return state.pin !== null || state.tokens.size > 0;
}

function actionOf(
  state: State,
  request: Audited & { readonly actor?: Actor | undefined },
): Action | undefined {
  if (request.kind === "setQueue") {
    const { name: on, paused } = request;
    const queue = state.queues.get(on);
    const toggles = paused
      ? !queue?.paused
      : paused === false && (queue?.paused || queue?.retryPause);
    return { what: toggles ? (paused ? "pauseQueue" : "resumeQueue") : "setQueue", on };
  }
  if ("worker" in request) {
    const on = state.workers.get(request.worker)?.info.id ?? "";
    if (request.kind === "forgetWorker") return { what: "forgetWorker", on };
    const stays = !request.exit && request.deadlineMs === 0;
    return { what: request.undo ? "uncordon" : stays ? "cordon" : "drain", on };
  }
  if (request.kind === "cancelJob" && request.failedId)
    return { what: "cancelJob", on: request.failedId };
  const job = state.jobs.get(request.job);
  if (!job) return undefined;
  if (request.kind === "cancelTask" || request.kind === "markTask")
    return { what: request.kind, on: `${job.id}/${request.task}` };
  if (request.kind === "cancelJob") return { what: "cancelJob", on: job.id };
  if (request.kind === "changeJob") return { what: "changeJob", on: job.id };
  if (request.kind === "releaseParked") return { what: "releaseJob", on: job.id };
  if (request.kind === "retryHeld") {
    return { what: "answer", on: request.count === 1 ? `${job.id}/${request.first}` : job.id };
  }
  // Closing one's own job is part of submitting it.
  return job.spec.by === request.actor?.name ? undefined : { what: "closeJob", on: job.id };
}

/** Queue and drain requests emit an entry even if nothing changes, so a change is detected by comparing the settings. */
function settingsOf(state: State, request: Audited): string | null {
  if (request.kind === "setQueue") {
    const queue = state.queues.get(request.name);
    return JSON.stringify([queue?.settings, queue?.paused, queue?.pausedReason, queue?.retryPause]);
  }
  const worker = request.kind === "drain" ? state.workers.get(request.worker) : undefined;
  if (!worker) return null;
  const { drainDeadline, drainExit, drainReason } = worker;
  return JSON.stringify([isDraining(worker), drainDeadline, drainExit, drainReason]);
}

/** Adds `asked` to the batch that holds the change. */
export function noteAsked(
  turn: Turn,
  { actor, what, on }: Action & { readonly actor: Actor },
): void {
  if (keepsAudit(turn.state)) emit(turn, { kind: "asked", v: 1, by: actor.name, what, on });
}

export function applyAsked({ by, what, on }: Asked, effects: Effect[]): void {
  effects.push({ kind: "note", note: { about: "user.asked", by, what, on } });
}
