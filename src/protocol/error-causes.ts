// The cause of each error, for `skein explain`, the API reference, and docs/reference/errors.md. It is separate from
// errors.ts so that clients do not have to include this text.

import type { ErrorCode } from "./errors.ts";

/** Write full sentences. The remedy belongs in the `hint` in errors.ts. */
export const errorCauses: Readonly<Record<ErrorCode, string>> = {
  bad_request:
    "The request cannot be parsed: a query parameter, header, or cursor is not valid for this route.",
  bad_line:
    "Each line of inputs must be one JSON value. Empty lines and line breaks inside a value are not allowed.",
  unauthorized:
    "Every request needs a token, even on loopback. The token was missing, revoked or expired, or belongs to another cluster. A master writes its token to its data directory, where clients run by the same user can read it.",
  forbidden:
    "The token is valid, but its role does not permit this request. A submitter may change only its own jobs, and a worker's token is valid only for that worker.",
  forbidden_origin:
    "A browser sent this request from a page other than the dashboard. Masters reject such requests so that a website cannot submit work to your cluster.",
  not_found:
    "No job, task, worker, or queue has this id. It may have been removed: jobs leave the archive when their retention ends.",
  archive_gone:
    "The job has finished and was moved to this master's archive, which has since been lost or replaced. A retry also returns this error if an invoked child that it needs was deleted.",
  history_gone:
    "A past state is rebuilt from a snapshot and the batches after it. This master has deleted some of them, never had them, or cannot read them. `--history` sets how much history a master retains.",
  ambiguous: "An id can be abbreviated to a prefix only if the prefix matches a single job.",
  key_reused:
    "An idempotency key ensures that a request takes effect only once. This key was used for a different request within the last 24 hours.",
  key_expired:
    "Only a client's recent keys are retained. This key is too old for the master to determine whether its request was applied.",
  conflict:
    "The object exists but is in the wrong state. For example, an unfinished job cannot be retried, and a live worker cannot be removed. An id or an event that is repeated with other content is a conflict too.",
  count_differs:
    "A bulk change specifies how many jobs its filter should match. The actual count differs, so nothing was changed.",
  job_closed:
    "The job accepts no more inputs, because it was closed or stopped. If it was stopped before all its inputs were sent, reading its results also fails with this error.",
  part_differs:
    "The inputs of an open job are sent in numbered parts. A part with this number and different content is already stored.",
  part_gap:
    "The inputs of an open job are sent in numbered parts, and an earlier part has not arrived.",
  payload_missing:
    "Large inputs and code are stored separately and referenced by hash. This payload was never uploaded, or was removed because no job needed it.",
  payload_differs:
    "Payloads are stored under their SHA-256. These bytes have a different hash: either they were damaged in transit, or the wrong hash was specified.",
  too_large:
    "A line, part, payload, job, or bulk change exceeds its limit. See docs/reference/limits.md for all limits.",
  unsupported_media: "This route does not accept the request's content type.",
  wrong_host:
    "The Host header is not one of this master's addresses. This check prevents DNS rebinding attacks from web pages.",
  invalid:
    "The request is well formed, but a field, a filter, or a combination of them is not allowed.",
  unknown_queue:
    "Masters started with --strict-queues accept jobs only for existing queues. Without that flag, a queue is created by its first job.",
  unknown_dependency: "The job depends on another job that does not exist or was removed.",
  request_poisonous:
    "A master failed while processing this exact request. To prevent repeated failures, it rejects identical requests for a minute. This is a bug in Skein.",
  overloaded:
    "The masters' memory is full, too many writes are queued for the journal or the disk, or a limit on viewers, searches or jobs has been reached. Work that was already accepted is not affected.",
  queue_full:
    "The queue has reached its limit of waiting tasks (`skein queue set NAME --queued-max N`).",
  internal:
    "The master hit an unexpected error. Search the master's log for the request id to find the cause.",
  data_unusable:
    "A journal, archive, or backup is corrupt, belongs to another cluster, or was written by a newer version. Skein stops to avoid further damage.",
  not_leading:
    "Standbys serve reads, but only the leader accepts changes. Either another master is the leader, or there is currently no leader.",
  stalled:
    "The journal has stopped acknowledging writes. Its disk or engine is unresponsive, PostgreSQL is unreachable, or etcd has lost quorum. A read returns this error when it times out, which a busy master or archive can cause too. A retry also returns this error while a cancelled attempt is still running, or while the undo of a related job is pending.",
  outcome_unknown:
    "The connection to the journal was lost during the write, so the request may or may not be stored. Resending it with the same key is safe, because it takes effect only once. A step with `once` also throws this error, as a final one, if it has timed out or its outcome was not recorded. It may have taken effect, and does not run again.",
  journal_full:
    "At 80% of the disk or the engine's quota, new work is rejected to reserve space for the results of running tasks.",
  no_room:
    "Files and large values are stored on workers, and each must fit on a single worker. A worker's capacity is its free disk space minus a reserve, or the space remaining under --data-max.",
  unreachable:
    "No address is configured, or none of the known addresses responds. The masters are stopped, a network problem or firewall is blocking the connection, or a router is responding in their place.",
  other_cluster:
    "A token contains the fingerprint of its cluster's key, and is sent only to the owner of that key. This address belongs to another cluster or server, a proxy decrypts the connection, or the cluster has a new key.",
  not_yet:
    "The request needs a journal entry that one of the masters cannot read. The leader writes only entries that all masters can read, and none above a feature level that a master holds.",
  worker_away:
    "The requested data is on the disk of a disconnected worker, and no master has a copy yet.",
  wait_expired: "The work did not finish within the requested timeout. It has not been cancelled.",
  attempt_over:
    "A task submitted a job, or waited for one, after it was cancelled or its worker was declared lost.",
  cannot_wait:
    "By job id, a function may wait only for its own children. No task may wait for a job that its ordered key or its undo blocks. No child may need a device, a license or a concurrency key that one of its ancestors is using. The members of a gang may not wait.",
  replay_diverged:
    "A replay did not repeat a call that the job has recorded, usually because a deploy has inserted, renamed or removed a step. The job is parked.",
  parked:
    "The awaited job, or a child that it waits for, is parked, and no live version is left to try it. It has neither failed nor been cancelled, and its result can be awaited again after a fix.",
  unrecorded_await:
    "A step, wait or invoke followed I/O or a timer that Skein cannot record, so a replay could take another path. The job is parked.",
  invalid_call:
    "A call in a workflow had an argument that it would have ignored, such as a misspelled option. The call did nothing, and the job is parked.",
  too_deep:
    "A task submitted a child beyond the maximum nesting depth, usually because of unbounded recursion.",
  unknown_service:
    "No service has this name, route, or function. It may have been removed, or its first version may not have started yet.",
  start_failed:
    "The version's first replica did not become ready in time, its replicas exited three times, or no worker had capacity for it. The previous version, if any, keeps running.",
  service_full:
    "Every replica is at its concurrency limit, and the queue of waiting calls is full or has not moved for 10 seconds. The call did not reach a replica.",
  service_down: "No replica became ready while the call waited. The call did not reach a replica.",
  call_broken:
    "The connection to the replica was lost before the response started. The replica may have executed the call, so a gateway retries it only if that is safe, and only once.",
  call_timeout:
    "The replica received the entire request, but did not start responding within the service's timeout. The call may still have been executed.",
  protocol_version: "The two sides run versions that are too far apart to communicate.",
  foreign_journal:
    "Workers and masters record their cluster's id, and this cluster has a different one. It may have been recreated or restored from a backup.",
  older_copy:
    "The data directory was replaced with an earlier copy. A client or worker that has seen newer data gets this error, because this cluster has no record of the work it is awaiting or reporting.",
  worker_id_in_use:
    "Two live workers have the same id. They were started with the same --id, or from copies of one data directory.",
  inside_task:
    "Workers also load the module that defines a task. If its top level connected to a cluster, every task would do so.",
  app_failed:
    "A worker loads the --app module in a slot before it registers. The module is missing, threw or exited while loading, exports no tasks or too many, or has an invalid setting.",
  bundle_failed:
    "The module and its imports are bundled into one file before they are sent. An import was not found, the code has an error, or the module threw while loading.",
  unknown_task:
    "Workers look up a task by name among the exports of its module, and then among the other tasks that its top level defines or imports. A child must be in its parent's bundle. For a named job, the task must exist in an app's current version or in a version that a worker is running, unless the caller has passed it to `handle` of a worker that it has not started.",
  no_subscribers:
    "A message without a subscriber would be lost, so it is refused. A subscription begins when the first worker with its task starts, and lasts until it is removed.",
  bad_input:
    "The input does not match the task's input schema, or it cannot be serialized as JSON.",
  task_failed: "Results were requested, but a task has no result because its last attempt failed.",
  usage: "The command line or an environment variable is invalid.",
};
