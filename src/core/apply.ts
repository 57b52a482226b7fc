// Applies one entry to the state. `apply` is the only writer of the state: a pure, synchronous fold that
// never refuses an entry, never makes a decision, and never reads a clock.

import { applyEnvironmentFailed, applyEnvironmentResumed } from "./environments/pauses.ts";
import { applyPartitionGuardSet } from "./workers/partition-guard.ts";
import { applyAsked } from "./audit.ts";
import { applyBatching } from "./batching/settle.ts";
import { applyKeyed } from "./masters/cluster-key.ts";
import { applyRetired } from "./jobs/end-job.ts";
import { applyWorkerForgotten } from "./workers/forget-worker.ts";
import { applyResultsFreed } from "./data/free-results.ts";
import { applyKeysForgotten } from "./jobs/keys.ts";
import { applyLeading } from "./masters/lead.ts";
import { applyWorkerLost } from "./workers/lose-worker.ts";
import { applyMoved } from "./masters/move-journal.ts";
import { applyErasureSet, applyErasuresForgotten } from "./tenancy/erase.ts";
import { applySessionEnded } from "./tokens/ended-sessions.ts";
import { applyStorageSeen } from "./masters/storage.ts";
import { applyNameSet } from "./data/names.ts";
import { applyForgotten, applyKeptLonger, applyPayloadsFreed } from "./data/payloads.ts";
import { applyQueueSet } from "./jobs/queue.ts";
import { applyWorkerRegistered } from "./workers/register.ts";
import { applyFilesKept } from "./jobs/kept-files.ts";
import { applyAttemptFailed, applyOutcomes, applyReleased, applyReported } from "./jobs/report.ts";
import { applyReplicaChanged, applyServiceSet } from "./services/service-record.ts";
import { applyDelayEnded, applyJobStopping, applySwept, applyWoken } from "./jobs/stop.ts";
import { applyCancelledLate } from "./jobs/stop.ts";
import { applyJobClosed, applyPartAdded } from "./jobs/create.ts";
import { applyKindAdded } from "./jobs/kind-table.ts";
import { applyJobAdded, applyJobCreated } from "./jobs/new-job.ts";
import { applyTokenEnded, applyTokenMade } from "./tokens/token-table.ts";
import { applyWorkerChanged, applyWorkerSilent } from "./workers/worker.ts";
import { applyWorkerHolds } from "./data/holders.ts";
import type { Effect } from "./effect.ts";
import type { Entry } from "./entry.ts";
import { applyAssigned, applyReserved } from "./placement/place.ts";
import { applyFlow } from "./flows/apply.ts";
import { applyGang } from "./gangs/rounds.ts";
import { applyScheduleChanged, applyScheduleFired } from "./schedules/records.ts";
import { applyStepSaved } from "./saves/save.ts";
import type { State } from "./state.ts";
import { applyAlertSet } from "./alerts/set-alert.ts";
import { unreachable } from "./invariants.ts";
import { applyAppSet } from "./apps/records.ts";
import { applyPinsRegrouped } from "./apps/regrouping.ts";
import { applyTakeover } from "./ids/enqueue.ts";
import { applyJobChanged } from "./ids/change.ts";
import { applyKeyPaused, applyKeyResumed } from "./rates/key-pauses.ts";
import { applyJobsDeleted } from "./deletion/delete.ts";
import { applyHookChanged } from "./hooks/change.ts";
import { applyHookFired } from "./hooks/fire.ts";
import { applyTopicChanged } from "./topics/records.ts";
import { applyStepsAdded } from "./steps/append.ts";
import { applyStore } from "./store/change.ts";
import { applyMemoryRaised } from "./memory/raise.ts";
import { applyUnassigned } from "./jobs/give-back.ts";
import { applySuspensionsSet } from "./steps/suspensions.ts";
import { applyUndosWaived } from "./undos/waive.ts";
import { applyJobFollows } from "./settling/unkeyed-jobs.ts";
import { applyJobBlocked } from "./settling/retried-undos.ts";
import { applyPlaceLent } from "./flows/loans.ts";
import { applyAttemptOverdue } from "./hosted/overdue.ts";
import { applyWorkerProbed } from "./retries/streaks.ts";
import { applyParking } from "./parking/apply.ts";
import { applyLossNarrowed } from "./lost-commits/apply.ts";
import { applyLimitEntry } from "./call-limits/holds.ts";

// oxlint-disable-next-line max-lines-per-function -- It only dispatches, with one case per kind of entry.
export function apply(state: State, entry: Entry, effects: Effect[]): void {
  switch (entry.kind) {
    case "kindAdded":
      return applyKindAdded(state, entry);
    case "jobAdded":
      return applyJobAdded(state, entry, effects);
    case "memoryRaised":
      return applyMemoryRaised(state, entry);
    case "jobChanged":
      return applyJobChanged(state, entry);
    case "jobBlocked":
      return applyJobBlocked(state, entry);
    case "jobFollows":
      return applyJobFollows(state, entry);
    case "jobRetried":
    case "idReused":
      return applyTakeover(state, entry, effects);
    case "jobReplaced":
      return void effects.push({ kind: "replaced", job: entry.job, by: entry.by });
    case "cancelledLate":
      return applyCancelledLate(state, entry, effects);
    case "jobCreated":
      return applyJobCreated(state, entry, effects);
    case "partAdded":
      return applyPartAdded(state, entry, effects);
    case "jobClosed":
      return applyJobClosed(state, entry, effects);
    case "jobStopping":
      return applyJobStopping(state, entry, effects);
    case "swept":
      return applySwept(state, entry, effects);
    case "woken":
      return applyWoken(state, entry);
    case "delayEnded":
      return applyDelayEnded(state, entry);
    case "retired":
      return applyRetired(state, entry, effects);
    case "forgotten":
      return applyForgotten(state, entry, effects);
    case "keptLonger":
      return applyKeptLonger(state, entry);
    case "jobsDeleted":
      return applyJobsDeleted(state, entry, effects);
    case "assigned":
      return applyAssigned(state, entry, effects);
    case "outcomes":
      return applyOutcomes(state, entry, effects);
    case "attemptFailed":
      return applyAttemptFailed(state, entry, effects);
    case "filesKept":
      return applyFilesKept(state, entry, effects);
    case "released":
      return applyReleased(state, entry);
    case "unassigned":
      return applyUnassigned(state, entry, effects);
    case "reported":
      return applyReported(state, entry, effects);
    case "workerRegistered":
      return applyWorkerRegistered(state, entry, effects);
    case "workerChanged":
      return applyWorkerChanged(state, entry, effects);
    case "workerLost":
      return applyWorkerLost(state, entry, effects);
    case "workerSilent":
      return applyWorkerSilent(state, entry, effects);
    case "workerHolds":
      return applyWorkerHolds(state, entry);
    case "appSet":
      return applyAppSet(state, entry, effects);
    case "pinsRegrouped":
      return applyPinsRegrouped(state, entry);
    case "workerForgotten":
      return applyWorkerForgotten(state, entry);
    case "braked":
      return applyPartitionGuardSet(state, entry, effects);
    case "environmentFailed":
      return applyEnvironmentFailed(state, entry);
    case "environmentResumed":
      return applyEnvironmentResumed(state, entry);
    case "reserved":
      return applyReserved(state, entry);
    case "workerProbed":
      return applyWorkerProbed(state, entry);
    case "placeLent":
      return applyPlaceLent(state, entry);
    case "attemptOverdue":
      return applyAttemptOverdue(state, entry);
    case "queueSet":
      return applyQueueSet(state, entry, effects);
    case "keyPaused":
      return applyKeyPaused(state, entry);
    case "keyResumed":
      return applyKeyResumed(state, entry);
    case "limitDeclared":
    case "limitsTaken":
    case "holdChanged":
    case "limitPaused":
    case "bucketForgotten":
    case "inputFieldsRead":
      return applyLimitEntry(state, entry);
    case "keysForgotten":
      return applyKeysForgotten(state, entry);
    case "payloadsFreed":
      return applyPayloadsFreed(state, entry, effects);
    case "objectStored":
    case "objectsStruck":
    case "objectsTrashed":
    case "objectsDeleted":
    case "bucketSet":
      return applyStore(state, entry);
    case "tokenMade":
      return applyTokenMade(state, entry, effects);
    case "tokenEnded":
      return applyTokenEnded(state, entry, effects);
    case "erasureSet":
      return applyErasureSet(state, entry);
    case "erasuresForgotten":
      return applyErasuresForgotten(state, entry);
    case "sessionEnded":
      return applySessionEnded(state, entry);
    case "keyed":
      return applyKeyed(state, entry, effects);
    case "asked":
      return applyAsked(entry, effects);
    case "storageSeen":
      return applyStorageSeen(state, entry);
    case "moved":
      return applyMoved(state, entry, effects);
    case "nameSet":
      return applyNameSet(state, entry, effects);
    case "resultsFreed":
      return applyResultsFreed(state, entry, effects);
    case "serviceSet":
      return applyServiceSet(state, entry, effects);
    case "replicaChanged":
      return applyReplicaChanged(state, entry, effects);
    case "childAdded":
    case "claimed":
    case "lent":
    case "roomAwaited":
    case "startedOver":
    case "childrenLeft":
    case "asking":
    case "answered":
    case "keyNoted":
      return applyFlow(state, entry, effects);
    case "inputBatchStarted":
    case "inputAnswered":
      return applyBatching(state, entry);
    case "roundStarted":
    case "memberEnded":
    case "roundEnded":
    case "gangReserved":
      return applyGang(state, entry, effects);
    case "scheduleChanged":
      return applyScheduleChanged(state, entry, effects);
    case "scheduleFired":
      return applyScheduleFired(state, entry, effects);
    case "stepSaved":
      return applyStepSaved(state, entry, effects);
    case "topicChanged":
      return applyTopicChanged(state, entry, effects);
    case "hookChanged":
      return applyHookChanged(state, entry, effects);
    case "hookFired":
      return applyHookFired(state, entry, effects);
    case "stepsAdded":
      return applyStepsAdded(state, entry, effects);
    case "suspensionsSet":
      return applySuspensionsSet(state, entry);
    case "tasksParked":
    case "trialSet":
    case "tasksUnparked":
      return applyParking(state, entry);
    case "undosWaived":
      return applyUndosWaived(state, entry);
    case "lossNarrowed":
      return applyLossNarrowed(state, entry, effects);
    case "troubleSet":
      return applyAlertSet(state, entry, effects);
    case "elected":
    case "resigned":
    case "masterJoined":
    case "masterLeft":
    case "featureLevel":
    case "snapshotTaken":
    case "trimmed":
      return applyLeading(state, entry, effects);
    case "renewed":
    case "digest":
      return;
    default:
      return unreachable(entry);
  }
}
