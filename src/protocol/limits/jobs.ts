// Limits on jobs, their inputs and results, and the requests that create them.
// ../limits.ts describes the format of the comments.

import { kib, mib } from "./units.ts";

export const jobLimits = {
  // Jobs and their values

  /**
   * Maximum size of an input or result that is sent and journaled inline. Larger values are stored by hash.
   * @reached An inline input is rejected with `too_large`. The SDK and workers store large values automatically.
   * @user
   */
  inlineBytesMax: 16 * kib,
  /**
   * Maximum size of a payload that is stored on the masters. For small payloads, coordinating copies between workers
   * would cost more than the data itself.
   * @reached The payload is stored on workers as a blob.
   */
  blobBytesAbove: 64 * kib,
  /**
   * Maximum size of one part of a job's inputs. Each part is one journal entry, and small parts keep batches and
   * turns short.
   * @reached `too_large`. The SDK and the API split inputs into parts.
   * @user
   */
  partBytesMax: 256 * kib,
  /**
   * Maximum size of a journal batch, which is written with a single fsync.
   * @reached Requests wait for the next batch.
   */
  batchBytesMax: 1 * mib,
  /**
   * Maximum size of a result, a checkpoint or a named value, as JSON. Its text must also fit in a string of V8, which
   * is 24 characters shorter. A file has this limit only if no worker can store it.
   * @reached `too_large`, or `result_too_large` for a script's result. A named job's result cannot be read.
   * @user
   */
  payloadBytesMax: 512 * mib,
  /**
   * Maximum number of files in one stored input. The input's line lists them and must fit in a part.
   * @reached `too_large`. Store the files as one directory, or pass `job.outputs`.
   * @user
   */
  filesPerInputMax: 2_000,
  /**
   * Maximum size of a task's input, including the results it references. A slot reads it as one string, and V8 limits
   * strings to 512 MiB.
   * @reached The task fails with `bad_input` and is not retried. `skein map` fails with `too_large` on a longer line,
   * row or JSON value.
   * @user
   */
  inputBytesMax: 256 * mib,
  /**
   * Maximum number of keys of an object in a request, such as a job's custom resources. Inputs, results and events are exempt.
   * @reached `invalid`.
   * @user
   */
  objectKeysMax: 20_000,
  /**
   * Maximum number of delays in a `backoff` list. The last delay repeats, so a list can be shorter than `attempts`.
   * @reached `invalid`.
   * @user
   */
  backoffListMax: 100,
  /**
   * Size of the pieces in which a command's stdin is stored, so that no process holds all of it in memory. At most
   * one piece is written back to a pipe for its next reader.
   * @reached A new piece is started, and nothing is written back to the pipe.
   */
  stdinPieceBytes: 16 * mib,
  /**
   * Maximum number of pieces in a command's stdin, which can therefore use up to 2 GiB of disk on the masters and on
   * its worker.
   * @reached `too_large`.
   * @user
   */
  stdinPiecesMax: 128,
  /**
   * Maximum number of arguments of a command, including its program.
   * @reached `invalid`. Use `skein map`, send the list on stdin, or let `--bash` expand a pattern on the worker.
   * @user
   */
  argumentsMax: 4_096,
  /**
   * Maximum length of one argument of a command. A `--bash` line is one argument, together with the code that
   * makes it strict.
   * @reached `invalid`. Send the text on stdin, or in a file with `--in`.
   * @user
   */
  argumentCharsMax: 65_536,
  /**
   * Maximum number of files and directories in a command's spec. A directory counts as one, and one is reserved for
   * metadata, so `--in` accepts 255.
   * @reached `invalid`.
   * @user
   */
  commandFilesMax: 256,
  /**
   * Maximum number of files in one result, such as those in `$SKEIN_OUT`. They are listed in one journal entry, which
   * must fit in a batch.
   * @reached A command fails with `bad_result`, and a function with `result_too_large`. Archive the files, or `put`
   * their directory.
   * @user
   */
  resultFilesMax: 10_000,
  /**
   * Maximum size of a result that the dashboard searches for images and files, excluding the contents of those files.
   * @reached `too_large`. The dashboard offers the result as a download.
   */
  searchedResultBytesMax: 8 * mib,
  /**
   * Maximum number of files per result whose headers are read to find an image, since each read may need a request to
   * a worker. After the first half, only files named like images are read.
   * @reached The task is treated as having no image.
   */
  imageFilesMax: 16,
  /**
   * Maximum size of an image in a contact sheet. The browser holds every visible image in memory at full size.
   * @reached `too_large`. The file can still be downloaded.
   * @user
   */
  imageBytesMax: 32 * mib,
  /**
   * Maximum number of small payloads (up to 64 KiB) per request. Their hashes must fit in an 8 KiB URL.
   * @reached The rest are sent in the next request.
   */
  smallPayloadsMax: 100,
  /**
   * Maximum size of a task's code bundle, which every worker loads.
   * @reached `too_large`.
   * @user
   */
  bundleBytesMax: 64 * mib,
  /**
   * How long a worker retains an unused bundle, so that old bundles do not fill its disk.
   * @reached The worker removes the bundle and fetches it again if needed.
   */
  bundleUnusedMs: 7 * 24 * 3_600_000,
  /**
   * Maximum number of tasks per job. Column indexes and counts must fit comfortably in 32 bits.
   * @reached `too_large`. Split the inputs across several jobs.
   * @user
   */
  tasksPerJobMax: 10_000_000,
  /**
   * Upper bound on the state limit, which is the estimated memory use of the cluster state at which new jobs are
   * rejected. For a waiting job that is on disk, only its index entries count. The memory and the heap of the smallest
   * master may set a lower limit.
   * @reached `overloaded`; retry in 5 s. A queue with a small backlog can still use `smallQueueShare`.
   * @user
   */
  stateBytesMax: 2_048 * mib,
  /**
   * Memory that a busy master needs apart from the state, for its code, threads, buffers and garbage.
   * @reached The state limit is never less than a sixteenth of the master's memory.
   * @user
   */
  masterReserveBytes: 288 * mib,
  /**
   * A master's memory beyond `masterReserveBytes` is divided by this number to give the state limit. A snapshot needs
   * a second copy of the state, and accepted work may grow both copies.
   * @reached `overloaded`; retry in 5 s. Give the masters more memory.
   * @user
   */
  stateCopies: 3,
  /**
   * Fraction of V8's heap limit that the state may use. Large inputs and part of the index of waiting jobs are
   * outside the heap, and do not count. A master that loses leadership briefly holds two states.
   * @reached `overloaded`; retry in 5 s. Raise `--max-old-space-size` in the masters' `NODE_OPTIONS`.
   * @user
   */
  stateHeapShare: 0.45,
  /**
   * Fraction of the state limit at which delayed jobs are rejected, so that they cannot crowd out other work.
   * @reached `overloaded`; retry in 60 s. A queue with a small backlog can still use `smallQueueShare`.
   * @user
   */
  delayedShare: 0.8,
  /**
   * Fraction of the state limit up to which additions to accepted work are admitted: jobs from running tasks, parts of
   * open jobs, named values, and events that no task waits for yet.
   * @reached `overloaded`; retry in 5 s. A task waits for room.
   * @user
   */
  followUpShare: 1.1,
  /**
   * Fraction of the state limit up to which the backlog of a queue or a task counts as small. Each of its jobs counts
   * as about 1,800 bytes plus the size of the new job's input, even if it is on disk.
   * @reached Its jobs cannot use `smallQueueShare`, and a task that adds to it waits once the state exceeds
   * `followUpShare`.
   * @user
   */
  smallBacklogShare: 0.025,
  /**
   * Fraction of the state limit up to which a queue with a small backlog still accepts jobs, so that the backlogs of
   * other queues do not lock it out. It applies only while other queues have unfinished jobs.
   * @reached `overloaded`; retry in 5 s.
   * @user
   */
  smallQueueShare: 1.2,
  /**
   * Fraction of the state limit above which started jobs are finished first, because they take more memory.
   * @reached First attempts wait while many jobs in memory back off, or while a hook is far behind. Waking suspended
   * tasks is postponed while many woken tasks are queued or parked.
   * @user
   */
  throttleShare: 1.25,
  /**
   * Fraction of the state limit up to which jobs are admitted that accepted work needs in order to finish. These are
   * the jobs of hooks, and the jobs that a task adds to a large backlog that is waiting for that task, such as its own
   * backlog. For a small backlog, the limit is halfway between this share and `acceptedShare`. It does not apply to a
   * named task with fewer than `reservedJobs` unfinished jobs.
   * @reached The hook or the task waits for room. So does a parent, while many similar children are ready.
   * @user
   */
  finishingShare: 1.5,
  /**
   * Number of unfinished jobs of one app's task that running tasks can enqueue regardless of memory use. Undos can fill
   * the memory beyond every share of the state limit, and may need another job in order to finish.
   * @reached The shares of the state limit apply.
   * @user
   */
  reservedJobs: 100,
  /**
   * Fraction of the state limit up to which the children, waits and checkpoints of running tasks are accepted.
   * @reached `too_large`.
   * @user
   */
  acceptedShare: 2,
  /**
   * Fraction of a master's memory for requests and results that wait to be written to the journal and the archive.
   * @reached `overloaded`; retry in 1 s. No task starts until the archive has caught up.
   */
  writeBufferShare: 0.05,
  /**
   * Fraction of a master's memory for the bodies of the requests in progress. Bodies of up to 64 KiB do not count.
   * WebSocket messages that are still arriving have a second share of this size.
   * @reached `overloaded`; retry in 1 s. The WebSocket that has been stalled the longest is closed.
   */
  bodiesShare: 0.1,
  /**
   * Fraction of a master's memory that requests may use once they are parsed, as estimated from their raw bytes. It is
   * also at most 40% of V8's heap limit. With 512 MiB, that is about 1.5 million empty objects.
   * @reached `too_large`, or `overloaded` if the request would fit alone. Send fewer values, or give the masters more memory.
   * @user
   */
  parsedShare: 0.25,
  /**
   * Maximum number of unused job specs that the state caches for later jobs. Journal replay depends on this value.
   * @reached The oldest is evicted, and is journaled again when a job needs it.
   */
  unusedKindsMax: 4_096,
  /**
   * Maximum total size of the requests queued in memory for the leader's loop.
   * @reached `overloaded`; retry in 1 s. Results are still accepted.
   */
  inboxBytesMax: 64 * mib,
  /**
   * Maximum number of labels on a job or worker. Labels are compared on every placement.
   * @reached `invalid`.
   * @user
   */
  labelsMax: 32,
  /**
   * Maximum length of a label value. Labels are compared on every placement.
   * @reached `invalid`.
   * @user
   */
  labelCharsMax: 256,
  /**
   * Maximum number of jobs that a job can depend on. Each is checked when an upstream job finishes.
   * @reached `invalid`.
   * @user
   */
  dependenciesMax: 64,
  /**
   * How long the client of an open job can be inactive. An abandoned job would otherwise stay open forever.
   * @reached The job is cancelled (`client_gone`), or closed if its client requested that.
   * @user
   */
  openJobSilenceMs: 600_000,
  /**
   * How long the client of an open job can be inactive while `skein map --resume` waits for that job.
   * @reached The job is cancelled as soon as none of its tasks is ready or running, and the resume continues.
   */
  resumeSilenceMs: 10_000,
  /**
   * Maximum number of inputs of `skein map --resume`. The leader holds a hash of each while it finds their results.
   * @reached `too_large`. Resume the inputs in several parts.
   * @user
   */
  resumeTasksMax: 1_000_000,
  /**
   * Maximum size of a file whose content `skein map --resume` compares.
   * @reached Its size and times are compared, so touching it counts as a change.
   * @user
   */
  resumeHashBytesMax: 32 * 2 ** 20,
  /**
   * Maximum length of the record of the files that one task of a map names. That is enough for about 300 files.
   * @reached `--resume` checks instead whether any of the files is newer than the result.
   */
  resumeRecordCharsMax: 32_768,
  /**
   * How long a caller waits for an unresolved append, so that an unresponsive journal does not block it indefinitely.
   * @reached `outcome_unknown`; retry with the same key.
   */
  outcomeUnknownMs: 5_000,
  /**
   * Number of worker deaths after which a task that was running at each of them is suspected of causing them. This
   * stops one task from taking down every worker.
   * @reached The task is isolated. It fails with `poison` once it has run alone at a death, and this many different
   * workers have died, or as many as could run it.
   * @user
   */
  deathsMax: 3,
  /**
   * Number of worker deaths after which a task fails even if it never ran alone, or always ran on the same worker
   * because the others were cordoned or reserved.
   * @reached The task fails with `poison`.
   * @user
   */
  deathsTotalMax: 9,
  /**
   * How long a task that is suspected of killing its workers waits for an empty worker, and how long it then keeps other
   * tasks off it. Each further worker death quadruples this time.
   * @reached The task runs beside other tasks.
   */
  isolationMs: 15 * 60_000,

  // Requests and idempotency keys

  /**
   * Maximum number of submits batched in one request.
   * @reached `invalid`. The SDK sends another request.
   */
  groupMembersMax: 256,
  /**
   * Maximum number of jobs in one wait request.
   * @reached `invalid`. The SDK sends another request, which takes over from the first.
   */
  waitJobsMax: 1_000,
  /**
   * Maximum body size of a request that batches submits or waits.
   * @reached `too_large`. The SDK sends large submits individually.
   */
  groupBytesMax: 1 * mib,
  /**
   * Maximum number of jobs per enqueue request.
   * @reached `invalid`. The producer sends another request.
   * @user
   */
  enqueueJobsMax: 1_000,
  /**
   * Maximum number of named jobs per request for results.
   * @reached `invalid`. Split the jobs across several requests.
   * @user
   */
  namedResultsMax: 100,
  /**
   * Maximum number of jobs per page of a list that includes inputs and results.
   * @reached The page ends, and has a cursor for the next.
   * @user
   */
  valuesPageJobsMax: 100,
  /**
   * Maximum size of a page of jobs that includes inputs and results, as JSON.
   * @reached The page ends, and has a cursor for the next. It always has at least one job.
   * @user
   */
  valuesPageBytesMax: 4 * mib,
  /**
   * Maximum number of unfinished jobs that one request without `limit` can cancel or delete. Its response lists them all.
   * @reached `too_large`. The CLI and the SDK change more jobs in parts.
   * @user
   */
  bulkJobsMax: 100_000,
  /**
   * Maximum body size of a request that enqueues jobs or sets a schedule. The largest input fits even if a client
   * escapes all non-ASCII characters.
   * @reached `too_large`. The producer sends another request.
   * @user
   */
  enqueueBytesMax: 13 * mib,
  /**
   * Maximum size of an enqueued job's input, as JSON. The leader parses it in one piece.
   * @reached `too_large`, without a retry. Store the data elsewhere and enqueue a reference to it.
   * @user
   */
  enqueueInputBytesMax: 4 * mib,
  /**
   * Maximum size of the options of a job that is enqueued from SQL, as JSON.
   * @reached The SQL function raises an error.
   * @user
   */
  outboxOptionsBytesMax: 256 * kib,
  /**
   * Maximum size of an enqueued input that is journaled with its job, and stays in memory until the job finishes.
   * @reached The leader stores the input as a payload.
   */
  enqueueInlineBytesMax: 256 * kib,
  /**
   * Maximum total size of the large inputs that wait in the leader's memory to be stored.
   * @reached `overloaded`; retry in 1 s.
   */
  storingBytesMax: 64 * mib,
  /**
   * How far in the future a named job can be scheduled (five years). A later time usually indicates the wrong unit.
   * @reached `invalid`.
   * @user
   */
  enqueueAheadMaxMs: 1_827 * 24 * 3_600_000,
  /**
   * Maximum length of a job's id, tenant, `unique` name, concurrency key or idempotency key, and of a schedule's name.
   * @reached `invalid`, or `bad_request` in a URL or a header.
   * @user
   */
  callerIdCharsMax: 255,
  /**
   * Maximum JSON length of a spec shared by batched submits. The master copies it for each submit.
   * @reached `too_large`. The SDK sends such a submit individually.
   */
  groupSpecCharsMax: 8 * kib,
  /**
   * Maximum number of tasks in a job whose outcomes are sent along with its completion.
   * @reached The client fetches the outcomes in a separate request.
   */
  smallJobTasksMax: 100,
  /**
   * How long a client can be inactive, in cluster time.
   * @reached The client's idempotency keys are discarded.
   */
  clientForgottenMs: 3_600_000,
  /**
   * How long the cluster remembers that it has erased a tenant. Meanwhile, a task whose job is gone cannot create jobs for it.
   * @reached The tenant's name leaves the state.
   */
  erasureRememberedMs: 3_600_000,
  /**
   * Maximum number of tenants that are being erased, or were erased within the last hour.
   * @reached `overloaded`
   * @user
   */
  erasuresMax: 10_000,
  /**
   * Fraction of the state limit that the stored keys of requests may take. Once they use a quarter of this share, the
   * keys of Skein's own clients and of deleted jobs are kept only for `receiptMs`.
   * @reached A request that must store a key is rejected with `overloaded`; retry in 5 s. Events and cancels may exceed
   * the share by 10%.
   * @user
   */
  requestKeyShare: 0.25,
  /**
   * Lifetime of a user-supplied idempotency key. Keys are held in memory.
   * @reached The key expires.
   * @user
   */
  userKeyMs: 24 * 3_600_000,
  /**
   * Maximum number of user-supplied idempotency keys. Keys are held in memory.
   * @reached `overloaded`; retry in 60 s.
   * @user
   */
  userKeysMax: 1_000_000,
  /**
   * Minimum time for which the leader remembers the outcome of a request with an idempotency key. The maximum is twice that.
   * @reached A resend is handled as after a failover.
   * @user
   */
  receiptMs: 300_000,
  /**
   * Total size of newer outcomes of the same kind that can evict a remembered outcome before `receiptMs` has passed.
   * @reached A resend is handled as after a failover.
   */
  newerReceiptsBytesMax: 4 * mib,
  /**
   * Maximum size of a remembered response. The response to a bulk change takes 36 to 61 bytes per job.
   * @reached A resend is handled as after a failover.
   */
  receiptBytesMax: 16 * mib,
} as const;
