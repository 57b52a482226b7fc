// The core's entry point for requests. `decide` dispatches a request to the function for its kind, which either emits
// entries or refuses the request.
//
// Deciding is separate from applying (apply.ts). Only the leader decides, and the journal records the decision rather
// than the request. A replay therefore never runs this code, and a new version can decide differently without
// disagreeing with its own history.

import { apply } from "./apply.ts";
import {
  releasePartitionGuard,
  type ReleasePartitionGuardRequest,
} from "./workers/partition-guard.ts";
import { audited, type Actor } from "./audit.ts";
import { setKey, type SetKeyRequest } from "./masters/cluster-key.ts";
import { forgetWorker, type ForgetWorkerRequest } from "./workers/forget-worker.ts";
import { freeInputs, freeOldResults, freeResults } from "./data/free-results.ts";
import type {
  FreeInputsRequest,
  FreeOldResultsRequest,
  FreeResultsRequest,
} from "./data/free-results.ts";
import { forgetMaster, joinMaster, noteSnapshot, trim } from "./masters/lead.ts";
import type {
  ForgetMasterRequest,
  JoinMasterRequest,
  NoteSnapshotRequest,
  TrimRequest,
} from "./masters/lead.ts";
import { lose, type LoseWorkerRequest } from "./workers/lose-worker.ts";
import { moveJournal, type MoveJournalRequest } from "./masters/move-journal.ts";
import { vouchForStorage, type VouchForStorageRequest } from "./masters/storage.ts";
import { keep, removeName, type KeepRequest, type RemoveNameRequest } from "./data/names.ts";
import { forgetPruned, freePayloads, keepLonger } from "./data/payloads.ts";
import type {
  ForgetPrunedRequest,
  FreePayloadsRequest,
  KeepLongerRequest,
} from "./data/payloads.ts";
import { setQueue, type SetQueueRequest } from "./jobs/queue.ts";
import { releaseForgotten, type ReleaseForgottenRequest } from "./workers/reconcile.ts";
import { register, type RegisterRequest } from "./workers/register.ts";
import { report, type ReportRequest } from "./jobs/report.ts";
import { markTask, type MarkTaskRequest } from "./jobs/mark.ts";
import { cancelJob, cancelTask } from "./jobs/stop.ts";
import type { CancelJobRequest, CancelTaskRequest } from "./jobs/stop.ts";
import { close, part } from "./jobs/create.ts";
import type { CloseRequest, PartRequest, SubmitRequest } from "./jobs/create.ts";
import { checkToken } from "./tokens/token-table.ts";
import { endSession, type EndSessionRequest } from "./tokens/ended-sessions.ts";
import { endTokens, join, makeToken } from "./tokens/tokens.ts";
import type { EndTokensRequest, JoinRequest, MakeTokenRequest } from "./tokens/tokens.ts";
import { drain, workerNews, type DrainRequest, type WorkerNewsRequest } from "./workers/worker.ts";
import { noBlobs } from "./data/blob-facts.ts";
import { retryHeld, type RetryHeldRequest } from "./flows/holding.ts";
import {
  beginDrill,
  endDrill,
  type BeginDrillRequest,
  type EndDrillRequest,
} from "./drills/drill.ts";
import { compared } from "./flows/parts.ts";
import { submit } from "./jobs/submit.ts";
import { noteAbandon, noteOverdue } from "./hosted/note-overdue.ts";
import type { NoteAbandonRequest, NoteOverdueRequest } from "./hosted/note-overdue.ts";
import { resultsWait, type ResultsWaitRequest } from "./flows/results-wait.ts";
import { roomWaits, type RoomWaitsRequest } from "./flows/room-waits.ts";
import { pass, type PassRequest } from "./flows/child-records.ts";
import { addProgress, type ProgressRequest } from "./flows/progress.ts";
import { wait, type WaitRequest } from "./flows/wait.ts";
import { unreachable } from "./invariants.ts";
import type { Answer } from "./refusal.ts";
import { save, type SaveRequest } from "./saves/save.ts";
import { pauseSchedule, removeSchedule, setSchedule } from "./schedules/change.ts";
import type { PauseScheduleRequest, RemoveScheduleRequest } from "./schedules/change.ts";
import type { SetScheduleRequest } from "./schedules/change.ts";
import { fire, runSchedule, type FireRequest, type RunScheduleRequest } from "./schedules/fire.ts";
import { removeService, scaleService, setService } from "./services/change.ts";
import type { RemoveServiceRequest, ScaleServiceRequest } from "./services/change.ts";
import type { SetServiceRequest } from "./services/change.ts";
import { replicasIdle, serving } from "./services/serving.ts";
import type { ReplicasIdleRequest, ServingRequest } from "./services/serving.ts";
import type { State } from "./state.ts";
import { acknowledgeLoss, type AcknowledgeLossRequest } from "./lost-commits/acknowledge.ts";
import { setAlert, type SetAlertRequest } from "./alerts/set-alert.ts";
import type { Turn } from "./turn.ts";
import { changeJob, type ChangeJobRequest } from "./ids/change.ts";
import { pinKey, whenPinned, type PinKeyRequest } from "./ids/pin.ts";
import { deleteJobs, expireJobs } from "./deletion/delete.ts";
import type { DeleteJobsRequest, ExpireJobsRequest } from "./deletion/delete.ts";
import { beginErasure, erase, forgetErasures } from "./tenancy/erase.ts";
import type { BeginErasureRequest, EraseRequest, ForgetErasuresRequest } from "./tenancy/erase.ts";
import { changeHook, type ChangeHookRequest } from "./hooks/change.ts";
import { withHookOfSender } from "./hooks/fire.ts";
import { sendEvent, type SendEventRequest } from "./steps/events.ts";
import { recordSteps, type RecordStepsRequest } from "./steps/record.ts";
import { changeStore, type ChangeStoreRequest } from "./store/change.ts";
import { declareTasks, type DeclareTasksRequest } from "./apps/declare.ts";
import { removeApp, type RemoveAppRequest } from "./apps/remove.ts";
import { publish, type PublishRequest } from "./topics/publish.ts";
import { unsubscribe, type UnsubscribeRequest } from "./topics/subscriptions.ts";
import { wakeUndo, type WakeUndoRequest } from "./undos/wake.ts";
import { releaseParked, type ReleaseParkedRequest } from "./parking/park.ts";
import { resumeLimit, type ResumeLimitRequest } from "./call-limits/resume.ts";

/** `actor` identifies the sender of a request that came through the API. */
export type Request = Command & { readonly actor?: Actor | undefined };

/** A no-op. Like any request, it waits for an election or is redirected, so it succeeds only on a leader. */
interface AwaitLeadRequest {
  readonly kind: "awaitLead";
}

type Command =
  | SubmitRequest
  | AwaitLeadRequest
  | ChangeJobRequest
  | PinKeyRequest
  | PartRequest
  | CloseRequest
  | WaitRequest
  | PassRequest
  | ProgressRequest
  | ResultsWaitRequest
  | RoomWaitsRequest
  | NoteOverdueRequest
  | NoteAbandonRequest
  | RetryHeldRequest
  | ReleaseParkedRequest
  | WakeUndoRequest
  | CancelJobRequest
  | CancelTaskRequest
  | MarkTaskRequest
  | DeleteJobsRequest
  | ExpireJobsRequest
  | BeginErasureRequest
  | EraseRequest
  | ForgetErasuresRequest
  | SetQueueRequest
  | RegisterRequest
  | ReportRequest
  | WorkerNewsRequest
  | LoseWorkerRequest
  | ReleasePartitionGuardRequest
  | DrainRequest
  | ForgetWorkerRequest
  | DeclareTasksRequest
  | RemoveAppRequest
  | PublishRequest
  | UnsubscribeRequest
  | ResumeLimitRequest
  | ReleaseForgottenRequest
  | JoinMasterRequest
  | ForgetMasterRequest
  | NoteSnapshotRequest
  | TrimRequest
  | MakeTokenRequest
  | JoinRequest
  | EndTokensRequest
  | EndSessionRequest
  | SetKeyRequest
  | MoveJournalRequest
  | VouchForStorageRequest
  | BeginDrillRequest
  | EndDrillRequest
  | SetAlertRequest
  | AcknowledgeLossRequest
  | SaveRequest
  | RecordStepsRequest
  | SendEventRequest
  | FreePayloadsRequest
  | KeepLongerRequest
  | ForgetPrunedRequest
  | ChangeStoreRequest
  | KeepRequest
  | RemoveNameRequest
  | FreeResultsRequest
  | FreeOldResultsRequest
  | FreeInputsRequest
  | SetServiceRequest
  | RemoveServiceRequest
  | ScaleServiceRequest
  | ServingRequest
  | ReplicasIdleRequest
  | SetScheduleRequest
  | PauseScheduleRequest
  | RemoveScheduleRequest
  | RunScheduleRequest
  | ChangeHookRequest
  | FireRequest;

/** Opens the next turn, with the leader's term and time. */
export function openTurn(
  state: State,
  term: number,
  time: number,
  wall: number,
  blobs = noBlobs,
  believedWall = wall,
): Turn {
  // oxfmt-ignore
  return {
    state, index: state.index + 1, term, time, wall, believedWall, latestWall: wall, wallGainMax: 0,
    memory: [], blobs, entries: [], effects: [], swept: 0, fold: apply,
  };
}

/** The answer type for each kind of request. */
export interface Answers {
  readonly submit: ReturnType<typeof submit>;
  readonly awaitLead: Answer;
  readonly changeJob: Answer;
  readonly pinKey: ReturnType<typeof pinKey>;
  readonly part: ReturnType<typeof part>;
  readonly close: Answer;
  readonly wait: ReturnType<typeof wait>;
  readonly retryHeld: ReturnType<typeof retryHeld>;
  readonly wakeUndo: ReturnType<typeof wakeUndo>;
  readonly releaseParked: ReturnType<typeof releaseParked>;
  readonly save: Answer;
  readonly recordSteps: ReturnType<typeof recordSteps>;
  readonly sendEvent: ReturnType<typeof sendEvent>;
  readonly cancelJob: ReturnType<typeof whenPinned>;
  readonly cancelTask: Answer;
  readonly markTask: Answer;
  readonly pass: Answer;
  readonly progress: Answer;
  readonly deleteJobs: ReturnType<typeof deleteJobs>;
  readonly expireJobs: ReturnType<typeof expireJobs>;
  readonly beginErasure: Answer;
  readonly erase: ReturnType<typeof erase>;
  readonly forgetErasures: Answer;
  readonly setQueue: Answer;
  readonly register: ReturnType<typeof register>;
  readonly report: Answer;
  readonly workerNews: Answer;
  readonly loseWorker: ReturnType<typeof lose>;
  readonly releasePartitionGuard: Answer;
  readonly drain: Answer;
  readonly forgetWorker: Answer;
  readonly declareTasks: ReturnType<typeof declareTasks>;
  readonly removeApp: ReturnType<typeof removeApp>;
  readonly publish: ReturnType<typeof publish>;
  readonly unsubscribe: Answer;
  readonly resumeLimit: ReturnType<typeof resumeLimit>;
  readonly freePayloads: ReturnType<typeof freePayloads>;
  readonly keepLonger: Answer;
  readonly forgetPruned: Answer;
  readonly resultsWait: Answer;
  readonly roomWaits: Answer;
  readonly noteOverdue: Answer;
  readonly noteAbandon: Answer;
  readonly changeStore: Answer;
  readonly keep: Answer;
  readonly removeName: Answer;
  readonly freeResults: ReturnType<typeof freeResults>;
  readonly freeInputs: ReturnType<typeof freeInputs>;
  readonly freeOldResults: ReturnType<typeof freeOldResults>;
  readonly releaseForgotten: Answer;
  readonly joinMaster: Answer;
  readonly forgetMaster: Answer;
  readonly noteSnapshot: Answer;
  readonly trim: Answer;
  readonly makeToken: ReturnType<typeof makeToken>;
  readonly join: ReturnType<typeof join>;
  readonly endTokens: ReturnType<typeof endTokens>;
  readonly endSession: Answer;
  readonly setKey: Answer;
  readonly moveJournal: Answer;
  readonly vouchForStorage: Answer;
  readonly beginDrill: ReturnType<typeof beginDrill>;
  readonly endDrill: ReturnType<typeof endDrill>;
  readonly setAlert: Answer;
  readonly acknowledgeLoss: ReturnType<typeof acknowledgeLoss>;
  readonly setService: ReturnType<typeof setService>;
  readonly removeService: Answer;
  readonly scaleService: Answer;
  readonly serving: Answer;
  readonly replicasIdle: Answer;
  readonly setSchedule: ReturnType<typeof setSchedule>;
  readonly pauseSchedule: ReturnType<typeof pauseSchedule>;
  readonly removeSchedule: ReturnType<typeof removeSchedule>;
  readonly runSchedule: ReturnType<typeof runSchedule>;
  readonly changeHook: ReturnType<typeof changeHook>;
  readonly fire: ReturnType<typeof fire>;
}

export type AnswerOf<R extends Request> = Answers[R["kind"]];

export function decide<R extends Request>(turn: Turn, request: R): AnswerOf<R>;
// oxlint-disable-next-line max-lines-per-function -- After one check, it only dispatches by the kind of request.
export function decide(turn: Turn, request: Request): Answers[Request["kind"]] {
  // Check the token again. It may have been revoked or expired while the request was being read or was queued.
  const hash = request.actor?.hash;
  const refusal =
    hash === undefined ? undefined : checkToken(turn.state.tokens.get(hash), turn.wall);
  if (refusal) return refusal;
  switch (request.kind) {
    case "submit":
      return submit(turn, withHookOfSender(turn.state, request));
    case "awaitLead":
      return { ok: true };
    case "changeJob":
      return audited(turn, request, changeJob);
    case "pinKey":
      return pinKey(turn, request);
    case "part":
      return compared(turn, request, () => part(turn, request));
    case "close":
      return compared(turn, request, () => audited(turn, request, close));
    case "wait":
      return wait(turn, request);
    case "pass":
      return pass(turn, request);
    case "progress":
      return addProgress(turn, request);
    case "retryHeld":
      return audited(turn, request, retryHeld);
    case "wakeUndo":
      return wakeUndo(turn, request);
    case "releaseParked":
      return audited(turn, request, releaseParked);
    case "cancelJob":
      return whenPinned(turn, request, () => audited(turn, request, cancelJob));
    case "markTask":
      return audited(turn, request, markTask);
    case "cancelTask":
      return audited(turn, request, cancelTask);
    case "deleteJobs":
      return deleteJobs(turn, request);
    case "expireJobs":
      return expireJobs(turn, request);
    case "beginErasure":
      return beginErasure(turn, request);
    case "erase":
      return erase(turn, request);
    case "forgetErasures":
      return forgetErasures(turn);
    case "setQueue":
      return audited(turn, request, setQueue);
    case "register":
      return register(turn, request);
    case "report":
      return report(turn, request);
    case "workerNews":
      return workerNews(turn, request);
    case "releasePartitionGuard":
      return releasePartitionGuard(turn);
    case "loseWorker":
      return lose(turn, request);
    case "drain":
      return audited(turn, request, drain);
    case "forgetWorker":
      return audited(turn, request, forgetWorker);
    case "declareTasks":
      return declareTasks(turn, request);
    case "publish":
      return publish(turn, request);
    case "resumeLimit":
      return resumeLimit(turn, request);
    case "unsubscribe":
      return unsubscribe(turn, request);
    case "removeApp":
      return removeApp(turn, request);
    case "releaseForgotten":
      return releaseForgotten(turn, request);
    case "joinMaster":
      return joinMaster(turn, request);
    case "forgetMaster":
      return forgetMaster(turn, request);
    case "noteSnapshot":
      return noteSnapshot(turn, request);
    case "trim":
      return trim(turn, request);
    case "makeToken":
      return makeToken(turn, request);
    case "join":
      return join(turn, request);
    case "endTokens":
      return endTokens(turn, request);
    case "endSession":
      return endSession(turn, request);
    case "setKey":
      return setKey(turn, request);
    case "vouchForStorage":
      return vouchForStorage(turn, request);
    case "moveJournal":
      return moveJournal(turn, request);
    case "beginDrill":
      return beginDrill(turn, request);
    case "endDrill":
      return endDrill(turn, request);
    case "setAlert":
      return setAlert(turn, request);
    case "acknowledgeLoss":
      return acknowledgeLoss(turn, request);
    case "save":
      return save(turn, request);
    case "recordSteps":
      return recordSteps(turn, request);
    case "sendEvent":
      return sendEvent(turn, request);
    case "freePayloads":
      return freePayloads(turn, request);
    case "forgetPruned":
      return forgetPruned(turn, request);
    case "keepLonger":
      return keepLonger(turn, request);
    case "resultsWait":
      return resultsWait(turn, request);
    case "roomWaits":
      return roomWaits(turn, request);
    case "noteOverdue":
      return noteOverdue(turn, request);
    case "noteAbandon":
      return noteAbandon(turn, request);
    case "changeStore":
      return changeStore(turn, request);
    case "keep":
      return keep(turn, request);
    case "removeName":
      return removeName(turn, request);
    case "freeResults":
      return freeResults(turn, request);
    case "freeInputs":
      return freeInputs(turn, request);
    case "freeOldResults":
      return freeOldResults(turn, request);
    case "setService":
      return setService(turn, request);
    case "removeService":
      return removeService(turn, request);
    case "scaleService":
      return scaleService(turn, request);
    case "serving":
      return serving(turn, request);
    case "replicasIdle":
      return replicasIdle(turn, request);
    case "setSchedule":
      return setSchedule(turn, request);
    case "pauseSchedule":
      return pauseSchedule(turn, request);
    case "removeSchedule":
      return removeSchedule(turn, request);
    case "runSchedule":
      return runSchedule(turn, request);
    case "changeHook":
      return changeHook(turn, request);
    case "fire":
      return fire(turn, request);
    default:
      return unreachable(request);
  }
}
