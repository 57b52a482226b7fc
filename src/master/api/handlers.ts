// Maps each route of protocol/routes.ts to its handler. The imports show which file handles which route.
// Probes, login, /metrics and the routes between masters are not in that table. api.ts adds them.

import { handleBeginDrill, handleEndDrill } from "./cluster/drills.ts";
import { handleMasters, handleStepDown } from "./cluster/masters.ts";
import { handleOverview, handleSeries, type Overview } from "./cluster/overview.ts";
import { handleQueue, handleQueues, handleSetQueue } from "./cluster/queues.ts";
import { handleDemand, handlePoolHeartbeat } from "./cluster/pools.ts";
import { handleProbe } from "./cluster/packet-probe.ts";
import { handleStatus, handleVersion } from "./cluster/status.ts";
import {
  handleCordonWorker,
  handleDrainWorker,
  handleForgetWorker,
  handleWorker,
  handleWorkers,
} from "./cluster/workers.ts";
import { handleBlobs, handlePayloadCopies } from "./data/copies.ts";
import { handlePayload } from "./data/downloads.ts";
import { handleKeep, handleRemoveName } from "./data/keep.ts";
import { handleKept, handleNameInfo, handleNames } from "./data/names.ts";
import { handleSave, handleSaved } from "./data/saves.ts";
import { handlePutSmallPayloads, handleSmallPayloads } from "./data/small-payloads.ts";
import { handleCheckUpload, handlePostPayload, handlePutPayload } from "./data/uploads.ts";
import { handleEvents } from "./events/events.ts";
import type { EventStreams } from "./events/streams.ts";
import { unlessJournalFails } from "./http/failing-journal.ts";
import type { ApiContext, Handlers } from "./http/handler.ts";
import { handleOpenapi } from "./http/openapi.ts";
import { handleReference } from "./http/reference.ts";
import { handleIncidents, handleReport } from "./incidents/incidents.ts";
import { handleAcknowledgeLostCommits, handleLostCommits } from "./incidents/lost-commits.ts";
import { handleRetryJobs } from "./jobs/bulk-retry.ts";
import { handleCancelJobs } from "./jobs/bulk.ts";
import { handleCancelJob } from "./jobs/cancel.ts";
import { handleFreeResults } from "./data/free-results.ts";
import { handleJobs } from "./jobs/list.ts";
import { handleOutcomes } from "./jobs/outcomes.ts";
import { handleClose, handlePart } from "./jobs/parts.ts";
import { handleResults } from "./jobs/results.ts";
import { handleJobUse } from "./tasks/use.ts";
import { handleRetryJob } from "./jobs/retry.ts";
import { handleSubmitJobs } from "./jobs/submit-group.ts";
import { handleWaitJobs } from "./jobs/wait-jobs.ts";
import { handleSubmit } from "./jobs/submit.ts";
import { handleJobCounts, handleJobErrors, handleQueueActivity } from "./jobs/summaries.ts";
import { handleJobLogs } from "./logs/job-logs.ts";
import { handlePushLogs } from "./logs/push-logs.ts";
import { handleLogs } from "./logs/task-logs.ts";
import { handleCancelNamedJob, handleChangeJob } from "./named/by-id.ts";
import { handleRetryNamedJob } from "./named/by-id.ts";
import { handleEnqueue } from "./named/enqueue.ts";
import {
  findNamedWaits,
  handleNamedResult,
  handleNamedResults,
  handleNamedView,
} from "./named/result.ts";
import { handlePointInTime } from "./point-in-time/handle-read.ts";
import { handleWhatIf } from "./point-in-time/what-if.ts";
import { handleErrors } from "./charts/errors.ts";
import { handleGraph } from "./charts/graph.ts";
import { handleGrid } from "./charts/grid.ts";
import { handleStream } from "./charts/stream.ts";
import {
  handlePauseSchedule,
  handleRemoveSchedule,
  handleRunSchedule,
  handleSetSchedule,
} from "./schedules/change.ts";
import { handleSchedule, handleSchedules } from "./schedules/get.ts";
import { handleGatewayHeartbeat, handleGateways } from "./services/gateways.ts";
import { handleService, handleServices } from "./services/get.ts";
import { handleRemoveService } from "./services/remove.ts";
import { handleSetService } from "./services/set.ts";
import { handleServiceWhy } from "./services/why.ts";
import { handleJobAttempts, handleWorkerAttempts } from "./tasks/attempts.ts";
import { handleCancelTask } from "./tasks/cancel.ts";
import { handleAbandonTask } from "./tasks/abandon.ts";
import { handleMarkTask } from "./tasks/mark.ts";
import { handleFindTasks } from "./tasks/find.ts";
import { handleTask } from "./tasks/get.ts";
import { handleTaskImage } from "./tasks/image.ts";
import { handleTasks } from "./tasks/list.ts";
import { handleRetryTask } from "./tasks/retry.ts";
import { handlePassed } from "./tasks/passed.ts";
import { handleWaits } from "./tasks/waits.ts";
import { handleWhy } from "./tasks/why.ts";
import { handleJoin } from "./tokens/join.ts";
import { handleLoginCode } from "./tokens/login-code.ts";
import { handleEndTokens, handleLeave, handleMakeToken, handleTokens } from "./tokens/tokens.ts";
import { handleWhoami } from "./tokens/whoami.ts";
import { handleDeleteJob, handleJobWithPreview } from "./deletion/delete-job.ts";
import { handleEraseTenant } from "./erasure/erase-tenant.ts";
import { handleDeleteJobs } from "./deletion/delete-jobs.ts";
import { handlePauseHook, handleRemoveHook, handleSetHook } from "./hooks/change.ts";
import { handleHook, handleHooks } from "./hooks/get.ts";
import { handleHookWork } from "./hooks/work.ts";
import { handleAttemptSteps } from "./steps/attempt.ts";
import { handleSendEvent } from "./steps/events.ts";
import { handleSteps } from "./steps/list.ts";
import { handleAppActivity } from "./apps/activity.ts";
import { handleFollowJobs } from "./follow/follow-jobs.ts";
import { handleNamedStream, handleTaskStream } from "./logs/task-stream.ts";
import { handleApps } from "./apps/list.ts";
import { handleEarlierTasks } from "./jobs/resuming/earlier-tasks.ts";
import { handleFindCached } from "./tasks/cached.ts";
import { handleUndoWork } from "./steps/undo-work.ts";
import { handleSubscriptions, handleUnsubscribe } from "./topics/subscriptions.ts";
import { handleDeclareTasks, handleRemoveApp } from "./apps/change.ts";
import { guardScope } from "./apps/scope-guard.ts";
import { handleReleaseJobs } from "./jobs/release.ts";
import { handleLimits, handleResumeLimit } from "./apps/call-limits.ts";

const handlers = {
  submit: handleSubmit,
  submitJobs: handleSubmitJobs,
  part: handlePart,
  close: handleClose,
  jobs: handleJobs,
  jobCounts: handleJobCounts,
  jobErrors: handleJobErrors,
  job: handleJobWithPreview,
  jobUse: handleJobUse,
  cancelJob: handleCancelJob,
  retryJob: handleRetryJob,
  deleteJob: handleDeleteJob,
  deleteJobs: handleDeleteJobs,
  eraseTenant: handleEraseTenant,
  cancelJobs: handleCancelJobs,
  releaseJobs: handleReleaseJobs,
  retryJobs: handleRetryJobs,
  outcomes: handleOutcomes,
  results: handleResults,

  enqueue: handleEnqueue,
  namedJob: handleNamedView,
  namedResult: handleNamedResult,
  namedResults: handleNamedResults,
  cancelNamedJob: handleCancelNamedJob,
  retryNamedJob: handleRetryNamedJob,
  changeNamedJob: handleChangeJob,
  changeJob: handleChangeJob,

  putPayload: handlePutPayload,
  payload: handlePayload,
  postPayload: handlePostPayload,
  checkUpload: handleCheckUpload,
  putSmallPayloads: handlePutSmallPayloads,
  smallPayloads: handleSmallPayloads,
  payloadCopies: handlePayloadCopies,
  blobs: handleBlobs,
  names: handleNames,
  kept: handleKept,
  nameInfo: handleNameInfo,
  keep: handleKeep,
  saved: handleSaved,
  save: handleSave,
  steps: handleSteps,
  sendEvent: handleSendEvent,
  sendNamedEvent: handleSendEvent,
  attemptSteps: handleAttemptSteps,
  undoWork: handleUndoWork,
  removeName: handleRemoveName,
  freeResults: handleFreeResults,

  jobAttempts: handleJobAttempts,
  tasks: handleTasks,
  findTasks: handleFindTasks,
  task: handleTask,
  earlierTasks: handleEarlierTasks,
  findCached: handleFindCached,
  taskImage: handleTaskImage,
  cancelTask: handleCancelTask,
  markTask: handleMarkTask,
  abandonTask: handleAbandonTask,
  retryTask: handleRetryTask,
  waits: handleWaits,
  passed: handlePassed,
  why: handleWhy,
  workerAttempts: handleWorkerAttempts,

  logs: handleLogs,
  jobLogs: handleJobLogs,
  pushLogs: handlePushLogs,
  taskStream: handleTaskStream,
  namedStream: handleNamedStream,
  followJobs: handleFollowJobs,

  incidents: handleIncidents,
  loss: handleLostCommits,
  acknowledgeLoss: handleAcknowledgeLostCommits,
  report: handleReport,

  stream: handleStream,
  grid: handleGrid,
  errors: handleErrors,
  graph: handleGraph,

  version: handleVersion,
  probe: handleProbe,
  status: (context: ApiContext) => unlessJournalFails(context.master, handleStatus(context)),
  workers: handleWorkers,
  worker: handleWorker,
  cordonWorker: handleCordonWorker,
  forgetWorker: handleForgetWorker,
  drainWorker: handleDrainWorker,
  masters: (context: ApiContext) => unlessJournalFails(context.master, handleMasters(context)),
  stepDown: handleStepDown,
  queues: handleQueues,
  queue: handleQueue,
  setQueue: handleSetQueue,
  queueActivity: handleQueueActivity,
  series: handleSeries,
  whatIf: handleWhatIf,

  services: handleServices,
  service: handleService,
  serviceWhy: handleServiceWhy,
  setService: handleSetService,
  removeService: handleRemoveService,
  gateways: handleGateways,
  gatewayBeat: handleGatewayHeartbeat,
  demand: handleDemand,
  poolBeat: handlePoolHeartbeat,
  beginDrill: handleBeginDrill,
  endDrill: handleEndDrill,
  apps: handleApps,
  appActivity: handleAppActivity,
  declareTasks: handleDeclareTasks,
  removeApp: handleRemoveApp,
  subscriptions: handleSubscriptions,
  unsubscribe: handleUnsubscribe,
  limits: handleLimits,
  resumeLimit: handleResumeLimit,
  schedules: handleSchedules,
  schedule: handleSchedule,
  setSchedule: handleSetSchedule,
  pauseSchedule: handlePauseSchedule,
  removeSchedule: handleRemoveSchedule,
  runSchedule: handleRunSchedule,
  hooks: handleHooks,
  hook: handleHook,
  setHook: handleSetHook,
  pauseHook: handlePauseHook,
  removeHook: handleRemoveHook,
  hookWork: handleHookWork,

  whoami: handleWhoami,
  join: handleJoin,
  leave: handleLeave,
  tokens: handleTokens,
  makeToken: handleMakeToken,
  endTokens: handleEndTokens,

  atPointInTime: handlePointInTime,
  guardScope,

  loginCode: handleLoginCode,
};

/** Adds the few handlers that need more than a request. */
export function createHandlers(
  version: string,
  overview: Overview,
  streams: EventStreams,
): Handlers {
  return {
    ...handlers,
    events: (context, call) => handleEvents(context, call, streams),
    waitJobs: handleWaitJobs(findNamedWaits),
    overview: ({ master }) => unlessJournalFails(master, handleOverview(overview)),
    openapi: handleOpenapi(version),
    reference: handleReference(version),
  };
}
