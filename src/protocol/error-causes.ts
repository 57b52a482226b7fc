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
    "Every request needs a token, even on loopback. This one had no token, a token that has ended, or the token of another cluster. A master writes its token to its data directory, where programs of the same user find it.",
  forbidden:
    "The token is valid, but every token has a role, and this role may not make this request. A submitter may change only the jobs of its own name, and a worker's token is good only for that worker.",
  forbidden_origin:
    "A browser sent this request from a page other than the dashboard. Masters refuse such requests so that a website cannot submit work to your cluster.",
  not_found:
    "No job, task, worker, or queue has this id. It may have been removed: jobs leave the archive when their retention ends.",
  archive_gone:
    "The job has ended and was retired to this master's archive, which has since been lost or replaced. A retry also gets this if an invoked child that it needs was deleted.",
  history_gone:
    "A moment is rebuilt from a snapshot and all batches after it. This master has deleted some of them, never had them, or cannot read them. `--history` sets how much a master keeps.",
  ambiguous: "You can shorten an id to its first digits only if they match a single job.",
  key_reused:
    "A key makes a request take effect once, however often it is sent. This key was used for a different request within the last 24 hours.",
  key_expired:
    "Only a client's recent keys are remembered. This key is so old that the master cannot tell whether its request was carried out.",
  conflict:
    "The object exists but is in the wrong state. For example, an unfinished job cannot be retried, and a live worker cannot be forgotten.",
  count_differs:
    "A bulk change states how many jobs it expects its filter to match. A different number match now, so nothing was changed.",
  job_closed:
    "The job accepts no more inputs, because its client closed it or was silent for too long.",
  part_differs:
    "The inputs of an open job are sent in numbered parts. A part with this number and different content is already stored.",
  part_gap:
    "The inputs of an open job are sent in numbered parts, and an earlier part has not arrived.",
  payload_missing:
    "Large inputs and code are stored separately and referenced by hash. This payload was never uploaded, or was removed because no job needed it.",
  payload_differs:
    "Payloads are stored under their SHA-256. These bytes have a different hash: either they were damaged in transit, or the wrong hash was given.",
  too_large:
    "A line, part, payload, job, or bulk change exceeds its limit. See docs/reference/limits.md for all limits.",
  unsupported_media: "This route does not accept the content type of the request body.",
  wrong_host:
    "The request names a host that this master does not recognize as its own. This check keeps web pages from reaching it through their own domain name.",
  invalid:
    "The request is well formed, but a field, a filter, or a combination of them is not allowed.",
  unknown_queue:
    "Masters started with --strict-queues accept jobs only for existing queues. Without that flag, a queue is created by its first job.",
  unknown_dependency: "The job depends on another job that does not exist or was removed.",
  request_poisonous:
    "A master failed while processing this exact request. To prevent repeated failures, it refuses the same bytes for a minute. This is a bug in Skein.",
  overloaded:
    "Too much is waiting for the journal or the disk, or a limit on viewers or jobs has been reached. Work that was already accepted is not affected.",
  queue_full:
    "The queue has reached its limit of waiting tasks (`skein queue set NAME --queued-max N`).",
  internal:
    "Something happened that should be impossible. Search the master's log for the request id to find the cause.",
  data_unusable:
    "A journal, archive, or backup is damaged, belongs to another cluster, or was written by a newer version. Skein stops rather than guess.",
  not_leading:
    "Standbys serve reads, but only the leader accepts changes. Right now another master leads, or none does.",
  stalled:
    "The journal has not accepted or confirmed anything for a while. Its disk or engine is hanging, PostgreSQL is away, or etcd has lost its majority. A retry also gets this while a cancelled attempt has not stopped.",
  outcome_unknown:
    "The connection to the journal was lost during the write, so the request may or may not be stored. Resending it with the same key is safe, because it takes effect only once.",
  journal_full:
    "At 80% of the disk or the engine's quota, new work is refused so that there is room for the results of running tasks.",
  no_room:
    "Workers keep files and large values, and each must fit on one worker. A worker's room is the free space of its disk, less a reserve, or what --data-max leaves.",
  unreachable:
    "No address is known, or none of the known addresses responds. The masters are stopped, or a network problem or firewall is in the way.",
  other_cluster:
    "A token contains the fingerprint of its cluster's key, and is sent only to the owner of that key. This address belongs to another cluster or program, a proxy decrypts the connection, or the cluster has a new key.",
  not_yet:
    "The request needs a journal entry that one of the masters cannot read. A leader writes only what all masters can read.",
  worker_away:
    "The requested data is on the disk of a disconnected worker, and no master has a copy yet.",
  wait_expired: "The work is taking longer than you asked to wait. It has not been cancelled.",
  attempt_over:
    "A task submitted a job, or waited for one, after it was cancelled or its worker was declared lost.",
  cannot_wait:
    "A task may wait only for its own children. No child may need a device, a license or a concurrency key while a task above it keeps one. The members of a gang may not wait.",
  replay_diverged:
    "A `catch` looked for a class or a field that the recorded error of a step lacks, and then did not make the calls that it had made in the first run.",
  too_deep:
    "A task submitted a child below the greatest depth, usually by a recursion without end.",
  unknown_service:
    "No service has this name, route, or function. It may have been removed, or its first version may not have started yet.",
  start_failed:
    "The first replica of the version was not ready in time, its replicas ended three times, or no worker had room for it. The version before it, if there is one, keeps running.",
  service_full:
    "Every replica has as many calls as its concurrency allows, and the line of waiting calls is full or did not move for 10 seconds. The call has not reached a replica.",
  service_down:
    "No replica became ready while the call waited. The call has not reached a replica.",
  call_broken:
    "The connection to the replica broke before a response began. The replica may have carried the call out, so a gateway sends it again only if that is safe, and only once.",
  call_timeout:
    "The replica got the whole request, but no response began within the service's timeout. The call may still have been carried out.",
  protocol_version: "The versions of the two sides are too far apart for them to communicate.",
  foreign_journal:
    "Workers and masters remember the id of their cluster, and this cluster has a different id. It may have been recreated or restored from a backup.",
  older_copy:
    "The data directory was replaced with an earlier copy. A client or worker that has seen newer data gets this error, because the work that it waits for or reports is unknown to this cluster.",
  worker_id_in_use:
    "Two live workers have the same id. They were started with the same --id, or from copies of one data directory.",
  inside_task:
    "Workers also load the module that defines a task. If its top level connected to a cluster, every task would do so.",
  app_failed:
    "A worker loads the module of --app in a slot before it registers. The module is missing, threw or exited while loading, exports no task or too many, or has a setting that is not valid.",
  bundle_failed:
    "The module and its imports are bundled into one file before they are sent. An import was not found, the code has an error, or the module threw while loading.",
  unknown_task:
    "Workers look up a task by name among the exports of its module, and then among the other tasks that its top level defines or imports. A child must be in the bundle of its parent. A job by name needs the current version of an app, or one with a worker, that has the name.",
  bad_input:
    "The input does not match the task's input schema, or it cannot be serialized as JSON.",
  task_failed: "You asked for results, but a task has none because its last attempt failed.",
  usage: "Skein does not understand the command line or an environment variable.",
};
