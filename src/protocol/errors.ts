// Every error that crosses a boundary, with its HTTP status, CLI exit code, retryability, title, and hint.

import type { CommandFile, Layer } from "./model.ts";

export interface ErrorKind {
  readonly status: number;
  readonly exit: number;
  readonly retryable: boolean;
  /** The code in words, such as "Queue full". */
  readonly title: string;
  /** The default advice. An individual error may override it. */
  readonly hint: string;
}

/** A constant would add a name to the top level of every task's bundle, where it could rename a user's own. */
type NoHint = "See `skein explain CODE`.";

/** A code without a hint here is in `remedies`. Outside the API, its errors need their own (test/tidy/hints.ts). */
const kind = (
  status: number,
  exit: number,
  retryable: boolean,
  hint: string = "See `skein explain CODE`." satisfies NoHint,
): Omit<ErrorKind, "title"> => ({ status, exit, retryable, hint });

export const errorKinds = {
  bad_request: kind(400, 2, false, "Correct the indicated field."),
  bad_line: kind(400, 2, false),
  unauthorized: kind(
    401,
    4,
    false,
    "Set SKEIN_TOKEN, or run where the data directory is readable.",
  ),
  forbidden: kind(
    403,
    4,
    false,
    "Ask an admin for a token with a different role: `skein invite NAME --role ROLE`.",
  ),
  forbidden_origin: kind(403, 4, false),
  not_found: kind(404, 3, false, "Check the id; `skein job list` lists the jobs."),
  archive_gone: kind(410, 3, false),
  history_gone: kind(410, 3, false),
  ambiguous: kind(409, 5, false),
  key_reused: kind(409, 5, false),
  key_expired: kind(409, 5, false),
  conflict: kind(409, 5, false, "Check the current state first."),
  count_differs: kind(409, 5, false),
  job_closed: kind(409, 5, false),
  part_differs: kind(409, 5, false),
  part_gap: kind(409, 5, false),
  payload_missing: kind(409, 5, false),
  payload_differs: kind(422, 2, false),
  too_large: kind(413, 9, false, "Send it in parts, or store it as a payload."),
  unsupported_media: kind(415, 2, false),
  wrong_host: kind(421, 4, false),
  invalid: kind(422, 2, false, "Correct the indicated field."),
  unknown_queue: kind(422, 2, false),
  unknown_dependency: kind(422, 2, false),
  request_poisonous: kind(422, 70, false),
  overloaded: kind(429, 9, true, "Retry after the delay in the Retry-After header."),
  queue_full: kind(429, 9, true),
  internal: kind(500, 70, true, "Report it with the request id."),
  data_unusable: kind(
    500,
    5,
    false,
    "Keep all files in the data directory until you know the cause.",
  ),
  not_leading: kind(503, 7, true),
  stalled: kind(503, 7, true, "Retry, and check the master's disk."),
  outcome_unknown: kind(503, 7, true, "Retry the request with the same key."),
  journal_full: kind(507, 9, true),
  no_room: kind(507, 9, false),
  unreachable: kind(503, 7, true, "Start one with `skein up`, or set SKEIN_URL."),
  other_cluster: kind(502, 7, false),
  not_yet: kind(409, 5, false, "Upgrade all masters. `skein master list` shows their versions."),
  worker_away: kind(503, 7, true),
  wait_expired: kind(504, 6, true),
  // Flows
  attempt_over: kind(409, 5, false),
  cannot_wait: kind(409, 5, false),
  replay_diverged: kind(409, 5, false),
  too_deep: kind(409, 5, false),
  // Services
  unknown_service: kind(404, 3, false),
  start_failed: kind(409, 1, false),
  service_full: kind(503, 9, true),
  service_down: kind(503, 1, true),
  call_broken: kind(502, 1, false),
  call_timeout: kind(504, 6, true),
  // Worker sessions
  protocol_version: kind(426, 2, false, "Upgrade the older side."),
  foreign_journal: kind(409, 5, false),
  older_copy: kind(409, 5, false),
  worker_id_in_use: kind(409, 5, false),
  // SDK
  inside_task: kind(422, 2, false),
  app_failed: kind(422, 1, false),
  bundle_failed: kind(422, 2, false),
  unknown_task: kind(422, 2, false, "Export the task from the module that defines it."),
  bad_input: kind(422, 2, false, "Correct the input."),
  task_failed: kind(422, 1, false, "Check its error and log."),
  usage: kind(400, 2, false, "See --help."),
} as const;

/** `skein explain CODE` says what each code means. */
export type ErrorCode = keyof typeof errorKinds;

/** The headlines of the CLI and of HTTP responses. They are a separate table, which applications' bundles omit. */
export const errorTitles: Readonly<Record<ErrorCode, string>> = {
  bad_request: "The request is malformed",
  bad_line: "An input line is not valid JSON",
  unauthorized: "No valid token",
  forbidden: "The token's role does not allow this",
  forbidden_origin: "The request came from another website",
  not_found: "Not found",
  archive_gone: "The job's records are missing from the archive",
  history_gone: "The requested time is outside the retained history",
  ambiguous: "The prefix matches several ids",
  key_reused: "The idempotency key was used with a different body",
  key_expired: "The idempotency key has expired",
  conflict: "The current state does not allow this",
  count_differs: "The number of matching jobs has changed",
  job_closed: "The job is closed",
  part_differs: "This part was already sent with different bytes",
  part_gap: "An earlier part is missing",
  payload_missing: "A referenced payload is not stored",
  payload_differs: "The bytes do not match the hash",
  too_large: "Too large",
  unsupported_media: "Unsupported content type",
  wrong_host: "Unknown Host header",
  invalid: "The request is invalid",
  unknown_queue: "Queue not found",
  unknown_dependency: "A dependency does not exist",
  request_poisonous: "This request has already caused an internal error",
  overloaded: "The cluster is overloaded",
  queue_full: "The queue is full",
  internal: "Internal error in the master",
  data_unusable: "This master's data on disk is unusable",
  not_leading: "This master is not the leader",
  stalled: "The journal is not responding",
  outcome_unknown: "The outcome of the request is unknown",
  journal_full: "The journal or the disk is nearly full",
  no_room: "No worker has enough disk space",
  unreachable: "No master is reachable",
  other_cluster: "The server's key does not match this cluster",
  not_yet: "Not yet supported by this cluster",
  worker_away: "The worker that has this data is not connected",
  wait_expired: "The wait timed out",
  attempt_over: "The calling attempt has ended",
  cannot_wait: "The task could wait forever",
  replay_diverged: "A replay diverged from the original run",
  too_deep: "Children are nested too deeply",
  unknown_service: "Service not found",
  start_failed: "The new version did not start",
  service_full: "All replicas of the service are busy",
  service_down: "The service has no ready replica",
  call_broken: "The replica exited during the call",
  call_timeout: "The replica did not respond in time",
  protocol_version: "No common protocol version",
  foreign_journal: "This worker belongs to another cluster",
  older_copy: "The cluster's data was replaced with an older copy",
  worker_id_in_use: "The worker id is already in use",
  inside_task: "connect() was called while a task's module was loading",
  app_failed: "The worker cannot load its app",
  bundle_failed: "The module that defines the task cannot be used",
  unknown_task: "No module or app exports this task",
  bad_input: "Invalid input",
  task_failed: "A task failed",
  usage: "Invalid command line or setting",
};

export interface ErrorDetails {
  /** Advice that is more specific than the default for the code. */
  readonly hint?: string;
  /** Seconds to wait before retrying. */
  readonly retryAfter?: number;
  /** The invalid fields, each with a JSON pointer and an explanation. */
  readonly fields?: readonly { readonly pointer: string; readonly detail: string }[];
  readonly cause?: unknown;
  /** Request id, for finding the log line. */
  readonly instance?: string;
  /** With `not_leading`: the leader's address. */
  readonly leader?: string;
  /** With `key_reused`: the id of the job created with the key, and the hash of its bundle or the files of its command. */
  readonly job?: string;
  readonly bundle?: string;
  readonly files?: readonly CommandFile[];
  /** With `key_reused`: the layers of that job's environment. */
  readonly layers?: readonly Layer[];
  /** With `unauthorized`: the token was revoked or has expired, so retrying will not help. */
  readonly ended?: true;
  /** With `unreachable`: the connection was closed, so retrying will not help. */
  readonly closed?: true;
  /** The request came from a running task, and an operator can fix the cause, so the call waits and retries. */
  readonly waits?: true;
  /** With `too_large`: an input or an event exceeds its fixed limit, so a task that throws this is not retried. */
  readonly final?: true | undefined;
  /** With `task_failed` from a call: what the function threw. The caller gets it as the cause. */
  readonly thrown?: Thrown;
  /** With `start_failed`: the version's program `ended`, was `not_ready`, or found `no_room`. */
  readonly failure?: string;
  /** With `not_found` for a caller-assigned id: what is missing from the archive. The job may still exist. */
  readonly partial?: string;
  /** With `conflict` from a retry with `from`: the steps that succeeded later, which `later` must decide about. */
  readonly laterSteps?: readonly string[];
  /** If a call about a named job got no response: the caller-assigned id, which makes the enqueue safe to retry. */
  readonly id?: string;
  /** If an enqueue with `reuseId` got no response: its `callKey`, which the retry needs too. */
  readonly callKey?: string;
  /** With `invalid` from a job handle: why the result of a job that succeeded could not be stored. */
  readonly unusable?: string;
  /** From `enqueueMany`: the jobs that may not have been enqueued. */
  readonly failed?: readonly {
    readonly index: number;
    readonly id: string;
    readonly error: Error;
  }[];
}

/** A call that was refused with `waits` asks again after this long. */
export const waitsRetryMs = 2_000;

interface Thrown {
  readonly name: string;
  readonly message: string;
  readonly stack?: string;
}

/** The class of all Skein errors. `message` describes the failure, and `hint` suggests a fix. */
export class SkeinError extends Error {
  override readonly name = "SkeinError";
  /** The stable name of the error. Programs should test this, and not the message. */
  readonly code: ErrorCode;
  /** What to do about it. */
  readonly hint: string;
  declare readonly details: ErrorDetails;

  constructor(code: ErrorCode, message: string, details: ErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    this.hint = details.hint ?? errorKinds[code].hint;
    // Non-enumerable, like `cause`. Node prints all enumerable fields of an uncaught error, and the details
    // mostly repeat the other fields.
    Object.defineProperty(this, "details", { value: details });
  }

  /** A slot, a task's bundle and an installed package each have their own copy of this class. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    if (Object.prototype.isPrototypeOf.call(this.prototype, value as object)) return true;
    return (
      this === SkeinError &&
      value instanceof Error &&
      value.name === "SkeinError" &&
      "details" in value
    );
  }

  get kind(): ErrorKind {
    const words = this.code.replaceAll("_", " ");
    const general = errorKinds[this.code];
    const noHint: NoHint = "See `skein explain CODE`.";
    const hint = general.hint === noHint ? this.hint : general.hint;
    return { ...general, hint, title: words.charAt(0).toUpperCase() + words.slice(1) };
  }
}

/** Whether a request was refused because the disk of a master, or those of the workers, are full. */
export function isFull({ code }: SkeinError): boolean {
  return code === "journal_full" || code === "no_room";
}

/** `overloaded` and `queue_full` are missing, because the work that takes the room may wait for the caller. */
const outageCodes: readonly ErrorCode[] = [
  "unreachable",
  "not_leading",
  "stalled",
  "outcome_unknown",
  "journal_full",
  "worker_away",
  "internal",
];

/** Whether a request failed because a leader, its journal or its store is unavailable or full. */
export function isOutage({ code, details }: SkeinError): boolean {
  return details.waits === true || outageCodes.includes(code);
}

export function asWaiting({ code, message, hint, details }: SkeinError): SkeinError {
  return new SkeinError(code, message, { ...details, hint, waits: true });
}

export function isErrorCode(text: string): text is ErrorCode {
  return Object.hasOwn(errorKinds, text);
}

/** For `catch`: `src/lib` cannot import SkeinError, so its refusals only have a `code` and a `hint`. */
export function withSkeinCode(error: unknown): never {
  if (error instanceof SkeinError || !(error instanceof Error)) throw error;
  const code = "code" in error ? String(error.code) : "";
  if (!isErrorCode(code) || !("hint" in error)) throw error;
  throw new SkeinError(code, error.message, { hint: String(error.hint), cause: error.cause });
}

/** RFC 9457 problem details. */
export interface Problem {
  readonly type: string;
  readonly title: string;
  readonly status: number;
  readonly detail: string;
  readonly code: ErrorCode;
  readonly hint: string;
  readonly retryable: boolean;
  readonly instance?: string;
  readonly errors?: readonly { readonly pointer: string; readonly detail: string }[];
  readonly leader?: string;
  readonly job?: string;
  readonly bundle?: string;
  readonly files?: readonly CommandFile[];
  readonly layers?: readonly Layer[];
  readonly ended?: true;
  readonly waits?: true;
  readonly final?: true;
  readonly thrown?: Thrown;
  readonly failure?: string;
  readonly partial?: string;
  readonly laterSteps?: readonly string[];
}

/** The general advice for the codes that have no default hint. A producer's bundle leaves it out. */
const remedies: Readonly<Partial<Record<ErrorCode, string>>> = {
  history_gone: "Specify a later time, or query another master.",
  payload_missing: "Upload it first: PUT /v1/payloads/{hash}.",
  payload_differs: "Hash the bytes you send with SHA-256.",
  wrong_host: "Use an address the master was started with (--allow-host adds one).",
  no_room: "Add a worker, or free a job's results with `skein data rm JOB`.",
  count_differs: "Check which jobs match now, and retry with that count.",
  request_poisonous: "Report it with the request id. The same body is rejected for one minute.",
  replay_diverged: "Declare the error classes that the task catches, deploy, and retry the job.",
  too_deep: "Use a loop in one task instead of recursion, or submit the job with `detached`.",
  start_failed: "Read its output with `skein logs SERVICE --version N`.",
  service_full: "Allow more replicas: `skein service set SERVICE --replicas 1..20`.",
  service_down: "Run `skein why SERVICE` for the reason.",
  call_broken: "If the call is safe to retry, send it with an Idempotency-Key header.",
  call_timeout:
    "Check `skein logs SERVICE`, or raise the limit: `skein service set SERVICE --timeout 5m`.",
  app_failed: "Fix the module specified by --app.",
  bundle_failed: "Fix the error at the location shown.",
  unsupported_media: "Send application/json, application/x-ndjson or application/octet-stream.",
  forbidden_origin: "Call the API directly, not from another website.",
  key_reused: "Use a new key for a new request.",
  key_expired: "Check whether the job exists, then use a new key.",
  part_differs: "Resend the same bytes, or send the next part.",
  part_gap: "Send parts in order, starting at 0.",
  unknown_queue: "Use one of the listed queues.",
  unknown_dependency: "Submit the job that it depends on first.",
  cannot_wait: "Submit the job with `detached`, and schedule a follow-up job with `after`.",
  queue_full: "Retry later, or raise the queue's limit.",
  archive_gone: "Restore this master's archive from a backup, or resubmit the work.",
  worker_away: "Retry later; `skein worker list` shows whether it has reconnected.",
  bad_line: "Send one JSON value per line.",
  journal_full: "Free up disk space. Results are still accepted.",
  inside_task:
    "Define tasks in a separate module, and call connect() in the program that imports it.",
  older_copy: "Work submitted after the copy was taken is lost. Resubmit it.",
  unknown_service: "Start one with `skein serve FILE`; `skein service list` lists the services.",
  wait_expired: "Wait again, or check the job with `skein job get`.",
  other_cluster: "Check the address and the token.",
  ambiguous: "Use a longer prefix.",
  not_leading:
    "Send the request to the leader; clients do so automatically. `skein master list` shows the leader.",
  attempt_over: "No action is needed. The task has ended, or another attempt has taken over.",
  foreign_journal: "Use a new data directory, or correct the address.",
  worker_id_in_use: "Start one of them with a different --id.",
  job_closed: "Inputs can only be added to an open job. Submit a new job.",
};

export function remedyOf(code: ErrorCode): string {
  return remedies[code] ?? errorKinds[code].hint;
}

export function toProblem(error: SkeinError): Problem {
  const noHint: NoHint = "See `skein explain CODE`.";
  return {
    type: `urn:skein:error:${error.code}`,
    title: errorTitles[error.code],
    status: error.kind.status,
    detail: error.message,
    code: error.code,
    hint: error.hint === noHint ? remedyOf(error.code) : error.hint,
    retryable: error.kind.retryable,
    ...(error.details.instance === undefined ? {} : { instance: error.details.instance }),
    ...(error.details.fields === undefined ? {} : { errors: error.details.fields }),
    ...(error.details.leader === undefined ? {} : { leader: error.details.leader }),
    ...(error.details.job === undefined ? {} : { job: error.details.job }),
    ...(error.details.bundle === undefined ? {} : { bundle: error.details.bundle }),
    ...(error.details.files && { files: error.details.files }),
    ...(error.details.layers && { layers: error.details.layers }),
    ...(error.details.thrown && { thrown: error.details.thrown }),
    ...(error.details.ended ? { ended: true } : {}),
    ...(error.details.final && { final: true }),
    ...(error.details.waits && { waits: true }),
    ...(error.details.failure !== undefined && { failure: error.details.failure }),
    ...(error.details.partial !== undefined && { partial: error.details.partial }),
    ...(error.details.laterSteps && { laterSteps: error.details.laterSteps }),
  };
}

export function fromProblem(problem: Partial<Problem>, retryAfter?: number): SkeinError {
  const code = problem.code !== undefined && isErrorCode(problem.code) ? problem.code : "internal";
  return new SkeinError(code, problem.detail ?? problem.title ?? "The master gave no reason", {
    ...(problem.hint !== undefined && { hint: problem.hint }),
    ...(problem.instance !== undefined && { instance: problem.instance }),
    ...(problem.errors !== undefined && { fields: problem.errors }),
    ...(retryAfter !== undefined && { retryAfter }),
    ...(typeof problem.leader === "string" && { leader: problem.leader }),
    ...(typeof problem.job === "string" && { job: problem.job }),
    ...(typeof problem.bundle === "string" && { bundle: problem.bundle }),
    ...(Array.isArray(problem.files) && { files: problem.files }),
    ...(Array.isArray(problem.layers) && { layers: problem.layers }),
    ...(problem.thrown && { cause: errorOf(problem.thrown) }),
    ...(problem.ended === true && { ended: true }),
    ...(problem.final === true && { final: true }),
    ...(problem.waits === true && { waits: true }),
    ...(typeof problem.failure === "string" && { failure: problem.failure }),
    ...(typeof problem.partial === "string" && { partial: problem.partial }),
    ...(Array.isArray(problem.laterSteps) && { laterSteps: problem.laterSteps }),
  });
}

/** Explains a 413 that is not a master's. */
export const proxyBodyLimit = {
  detail: "A proxy in front of the master rejected the request body as too large (status 413).",
  hint: "Raise the proxy's body limit to 20 MB. In nginx, that is client_max_body_size.",
};

/** Rebuilds an error that was thrown in another process. */
export function errorOf({ name, message, stack }: Thrown): Error {
  const error = Object.assign(new Error(message), { name });
  if (stack !== undefined) error.stack = stack;
  return error;
}

/** Whether a call has failed only because the attempt that made it has ended. */
export function isAttemptOver(error: unknown): boolean {
  try {
    return error instanceof SkeinError && error.code === "attempt_over";
  } catch {
    // A task may throw a proxy.
    return false;
  }
}

/** The error for reading or continuing a job that was stopped while it was open (K1). */
export function incompleteJob(
  code: "job_closed" | "conflict",
  { id, tasks, retryOf }: { id: string; tasks: number; retryOf: string | null },
): SkeinError {
  const message = `Job ${id} is incomplete: it was stopped before all its inputs were sent, and has only ${tasks} of them.`;
  const hint = retryOf
    ? `Retry job ${retryOf} again, because it has the missing inputs.`
    : "A retry cannot recover the missing inputs. Submit a new job, with a new key if this one has a key.";
  return new SkeinError(code, message, { hint });
}

export function invalid(message: string, hint: string): SkeinError {
  return new SkeinError("invalid", message, { hint });
}
