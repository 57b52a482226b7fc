// The cause of each error, for `skein explain`, the API reference, and docs/errors.md. It is separate from
// errors.ts so that clients do not have to include this text.

import type { ErrorCode } from "./errors.ts";

/** Write full sentences. The remedy belongs in the `hint` in errors.ts. */
export const errorCauses: Readonly<Record<ErrorCode, string>> = {
  bad_request:
    "The request cannot be read at all: a query, a header or a cursor is not what its route takes.",
  bad_line:
    "Inputs are sent as lines, each of which is one JSON value. An empty line, or one with a line end inside a value, is none.",
  unauthorized:
    "Every door of a cluster takes its token, on loopback too. None was sent, or that of another cluster. A master leaves its token in its data directory, where programs of the same user find it.",
  forbidden_origin:
    "A browser sent this for a page that is not the dashboard. Masters refuse that, so that a web site cannot give your cluster work.",
  not_found:
    "No job, task, worker or queue has this id, or it was removed: jobs leave the archive after their time.",
  archive_gone:
    "The job has ended and left the state, and the archive of this master, where its results were, is lost or was replaced.",
  ambiguous: "The first digits of an id stand for it while they fit one job only.",
  key_reused:
    "A key makes a request happen once, however often it is sent. It was used before, within 24 hours, with other bytes behind it.",
  key_expired:
    "Keys are remembered for a time only. This one is of a client that was silent so long that nobody can tell whether its request was carried out.",
  conflict:
    "The thing is there, but in a state in which this cannot be done: a job that has not ended cannot be tried again, a worker that lives cannot be forgotten.",
  count_differs:
    "A change to all jobs that fit a filter names the count that was seen before. Jobs have come or gone since, so nothing was changed.",
  job_closed: "The job takes no more inputs: its client closed it, or was silent for too long.",
  part_differs:
    "Inputs of an open job are sent in numbered parts. This number was stored before, with other bytes.",
  part_gap:
    "Inputs of an open job are sent in numbered parts, and one before this has not arrived.",
  payload_missing:
    "Large inputs and code are stored apart, under their hash, and named by it. What is named here is not stored, or was removed because no job needed it.",
  payload_differs:
    "Payloads are stored under the SHA-256 of their bytes. These bytes have another: they were damaged on the way, or the hash is of something else.",
  too_large:
    "A line, a part, a payload, a job or a change to many jobs is beyond its limit: docs/limits.md lists them all.",
  unsupported_media: "The body's content type is none that this route takes.",
  wrong_host:
    "The request names a host that this master does not know as its own. This keeps web pages from reaching it under a name of theirs.",
  invalid:
    "The request can be read, but a field, a filter or a combination of them is not allowed.",
  unknown_queue:
    "Masters started with --strict-queues take jobs for queues that exist only; otherwise a queue begins with its first job.",
  unknown_dependency: "The job is to wait for another one, which does not exist or was removed.",
  request_poisonous:
    "A master failed while it decided this very request. So that it does not fail again and again, the same bytes are refused for a minute. It is a bug of Skein.",
  overloaded:
    "More waits for the journal or the disk than may wait, or a bounded number of viewers or jobs is reached. What was accepted before is not touched.",
  queue_full:
    "As many tasks wait in this queue as it may hold (`skein queue set NAME --queued-max N`).",
  internal:
    "Something happened that should be impossible. The master's log has the reason, under the request's id.",
  data_unusable:
    "A journal, an archive or a backup is damaged, of another cluster, or of a newer version. Skein stops rather than guess.",
  not_leading:
    "Masters that stand by answer reads; changes are for the one that leads, and at the moment this one does not, or nobody does.",
  stalled:
    "The journal did not take or confirm anything for a while: its disk or engine hangs, or no majority of an etcd cluster is there.",
  outcome_unknown:
    "The connection to the journal was lost while this was written. It was stored or it was not; the same request with the same key finds out, and happens once.",
  journal_full:
    "At 80 % of the disk or the engine's quota no new work is taken, so that results of what runs still find room.",
  unreachable:
    "Nobody answers at the addresses that are known, or no address is known: the masters are stopped, or a network or firewall is between.",
  worker_away:
    "What was asked for is on the disk of a worker that is not connected, and no master has a copy yet.",
  wait_expired: "You asked to wait for so long, and the work needs longer. It goes on.",
  protocol_version:
    "The two sides are of versions so far apart that they do not understand each other.",
  foreign_journal:
    "A worker or master keeps the id of the cluster it belongs to, and this is another one: perhaps one that was restored from a backup or made anew.",
  older_copy:
    "The data directory was replaced by a copy that was made earlier. Whoever has seen more than the copy holds, a program or a worker, is told so: what it waits for, or brings, belongs to work that this cluster never heard of.",
  worker_id_in_use:
    "Two living workers say they are the same one: two processes with one --id, or one copied data directory.",
  inside_task:
    "A module that defines tasks is loaded by workers too. If its top level connects to a cluster, every task would do so.",
  bundle_failed:
    "The module and what it imports are packed into one file before they are sent. An import cannot be found, the code has an error, or it threw when it was loaded.",
  unknown_task: "Workers find a task by the name under which its module exports it.",
  bad_input:
    "The task defines what it takes by a schema, and this input does not fit; or it cannot be written as JSON.",
  task_failed: "You asked for results, and a task has none: its last attempt failed.",
  usage: "The command line, or a setting in the environment, is not one that Skein understands.",
};
