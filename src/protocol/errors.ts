// Every error that crosses a boundary, with its HTTP status, CLI exit code, retryability, title, and hint.

import type { CommandFile, Layer } from "./model.ts";

export interface ErrorKind {
  readonly status: number;
  readonly exit: number;
  readonly retryable: boolean;
  /** The headline of the CLI and of HTTP responses, such as "The queue is full". */
  readonly title: string;
  /** The default advice. An individual error may override it. */
  readonly hint: string;
}

const kind = (
  status: number,
  exit: number,
  retryable: boolean,
  title: string,
  hint: string,
): ErrorKind => ({ status, exit, retryable, title, hint });

export const errorKinds = {
  bad_request: kind(400, 2, false, "The request is malformed", "Correct the indicated field."),
  bad_line: kind(400, 2, false, "An input line is not valid JSON", "Send one JSON value per line."),
  unauthorized: kind(
    401,
    4,
    false,
    "No valid token",
    "Set SKEIN_TOKEN, or run where the data directory is readable.",
  ),
  forbidden: kind(
    403,
    4,
    false,
    "The token's role does not allow this",
    "Ask an admin for a token with a different role: `skein invite NAME --role ROLE`.",
  ),
  forbidden_origin: kind(
    403,
    4,
    false,
    "The request came from another website",
    "Call the API directly, not from another website.",
  ),
  not_found: kind(404, 3, false, "Not found", "Check the id; `skein job list` lists the jobs."),
  archive_gone: kind(
    410,
    3,
    false,
    "The job's records are missing from the archive",
    "Restore this master's archive from a backup, or resubmit the work.",
  ),
  history_gone: kind(
    410,
    3,
    false,
    "The requested time is outside the retained history",
    "Specify a later time, or query another master.",
  ),
  ambiguous: kind(409, 5, false, "The prefix matches several ids", "Use a longer prefix."),
  key_reused: kind(
    409,
    5,
    false,
    "The idempotency key was used with a different body",
    "Use a new key for a new request.",
  ),
  key_expired: kind(
    409,
    5,
    false,
    "The idempotency key has expired",
    "Check whether the job exists, then use a new key.",
  ),
  conflict: kind(
    409,
    5,
    false,
    "The current state does not allow this",
    "Check the current state first.",
  ),
  count_differs: kind(
    409,
    5,
    false,
    "The number of matching jobs has changed",
    "Check which jobs match now, and retry with that count.",
  ),
  job_closed: kind(
    409,
    5,
    false,
    "The job is closed",
    "Inputs can only be added to an open job. Submit a new job.",
  ),
  part_differs: kind(
    409,
    5,
    false,
    "This part was already sent with different bytes",
    "Resend the same bytes, or send the next part.",
  ),
  part_gap: kind(
    409,
    5,
    false,
    "An earlier part is missing",
    "Send parts in order, starting at 0.",
  ),
  payload_missing: kind(
    409,
    5,
    false,
    "A referenced payload is not stored",
    "Upload it first: PUT /v1/payloads/{hash}.",
  ),
  payload_differs: kind(
    422,
    2,
    false,
    "The bytes do not match the hash",
    "Hash the bytes you send with SHA-256.",
  ),
  too_large: kind(413, 9, false, "Too large", "Send it in parts, or store it as a payload."),
  unsupported_media: kind(
    415,
    2,
    false,
    "Unsupported content type",
    "Send application/json, application/x-ndjson or application/octet-stream.",
  ),
  wrong_host: kind(
    421,
    4,
    false,
    "Unknown Host header",
    "Use an address the master was started with (--allow-host adds one).",
  ),
  invalid: kind(422, 2, false, "The request is invalid", "Correct the indicated field."),
  unknown_queue: kind(422, 2, false, "Queue not found", "Use one of the listed queues."),
  unknown_dependency: kind(
    422,
    2,
    false,
    "A dependency does not exist",
    "Submit the job that it depends on first.",
  ),
  request_poisonous: kind(
    422,
    70,
    false,
    "This request has already caused an internal error",
    "Report it with the request id. The same body is rejected for one minute.",
  ),
  overloaded: kind(
    429,
    9,
    true,
    "The cluster is overloaded",
    "Retry after the delay in the Retry-After header.",
  ),
  queue_full: kind(429, 9, true, "The queue is full", "Retry later, or raise the queue's limit."),
  internal: kind(500, 70, true, "Internal error in the master", "Report it with the request id."),
  data_unusable: kind(
    500,
    5,
    false,
    "This master's data on disk is unusable",
    "Keep all files in the data directory until you know the cause.",
  ),
  not_leading: kind(
    503,
    7,
    true,
    "This master is not the leader",
    "Send the request to the leader; clients do so automatically. `skein master list` shows the leader.",
  ),
  stalled: kind(
    503,
    7,
    true,
    "The journal is not responding",
    "Retry, and check the master's disk.",
  ),
  outcome_unknown: kind(
    503,
    7,
    true,
    "The outcome of the request is unknown",
    "Retry the request with the same key.",
  ),
  journal_full: kind(
    507,
    9,
    true,
    "The journal or the disk is nearly full",
    "Free up disk space. Results are still accepted.",
  ),
  no_room: kind(
    507,
    9,
    false,
    "No worker has enough disk space",
    "Add a worker, or free a job's results with `skein data rm JOB`.",
  ),
  unreachable: kind(
    503,
    7,
    true,
    "No master is reachable",
    "Check that a master is running. `skein up` starts a local one, and SKEIN_URL selects another.",
  ),
  other_cluster: kind(
    502,
    7,
    false,
    "The server's key does not match this cluster",
    "Check the address and the token.",
  ),
  not_yet: kind(
    409,
    5,
    false,
    "Not yet supported by this cluster",
    "Upgrade all masters, and remove any cap on the feature level. `skein master list` shows their versions.",
  ),
  worker_away: kind(
    503,
    7,
    true,
    "The worker that has this data is not connected",
    "Retry later; `skein worker list` shows whether it has reconnected.",
  ),
  wait_expired: kind(
    504,
    6,
    true,
    "The wait timed out",
    "Wait again, or check the job with `skein job get`.",
  ),
  // Flows
  attempt_over: kind(
    409,
    5,
    false,
    "The calling attempt has ended",
    "No action is needed. The task has ended, or another attempt has taken over.",
  ),
  cannot_wait: kind(
    409,
    5,
    false,
    "The task could wait forever",
    "Submit the job with `detached`, and schedule a follow-up job with `after`.",
  ),
  replay_diverged: kind(
    409,
    5,
    false,
    "A replay diverged from the job's history",
    "Declare the change in the task's `changes`, or roll the deploy back.",
  ),
  parked: kind(
    409,
    5,
    false,
    "The job is parked",
    "Deploy a version that can replay it, or cancel it. `skein why` shows the cause.",
  ),
  unrecorded_await: kind(
    409,
    5,
    false,
    "A workflow awaited something outside its steps",
    "Move that await into a step, or into ctx.unrecorded.",
  ),
  invalid_call: kind(
    409,
    5,
    false,
    "A workflow made a call with invalid arguments",
    "Correct the call and deploy, or roll back.",
  ),
  too_deep: kind(
    409,
    5,
    false,
    "Children are nested too deeply",
    "Use a loop in one task instead of recursion, or submit the job with `detached`.",
  ),
  // Services
  unknown_service: kind(
    404,
    3,
    false,
    "Service not found",
    "Start one with `skein serve FILE`; `skein service list` lists the services.",
  ),
  start_failed: kind(
    409,
    1,
    false,
    "The new version did not start",
    "Read its output with `skein logs SERVICE --version N`.",
  ),
  service_full: kind(
    503,
    9,
    true,
    "All replicas of the service are busy",
    "Allow more replicas: `skein service set SERVICE --replicas 1..20`.",
  ),
  service_down: kind(
    503,
    1,
    true,
    "The service has no ready replica",
    "Run `skein why SERVICE` for the reason.",
  ),
  call_broken: kind(
    502,
    1,
    false,
    "The replica exited during the call",
    "If the call is safe to retry, send it with an Idempotency-Key header.",
  ),
  call_timeout: kind(
    504,
    6,
    true,
    "The replica did not respond in time",
    "Check `skein logs SERVICE`, or raise the limit: `skein service set SERVICE --timeout 5m`.",
  ),
  // Worker sessions
  protocol_version: kind(426, 2, false, "No common protocol version", "Upgrade the older side."),
  foreign_journal: kind(
    409,
    5,
    false,
    "This worker belongs to another cluster",
    "Use a new data directory, or correct the address.",
  ),
  older_copy: kind(
    409,
    5,
    false,
    "The cluster's data was replaced with an older copy",
    "Work submitted after the copy was taken is lost. Resubmit it.",
  ),
  worker_id_in_use: kind(
    409,
    5,
    false,
    "The worker id is already in use",
    "Start one of them with a different --id.",
  ),
  // SDK
  inside_task: kind(
    422,
    2,
    false,
    "connect() was called while a task's module was loading",
    "Define tasks in a separate module, and call connect() in the program that imports it.",
  ),
  app_failed: kind(
    422,
    1,
    false,
    "The worker cannot load its app",
    "Fix the module specified by --app.",
  ),
  bundle_failed: kind(
    422,
    2,
    false,
    "The module that defines the task cannot be used",
    "Fix the error at the location shown.",
  ),
  unknown_task: kind(
    422,
    2,
    false,
    "No module or app exports this task",
    "Export the task from the module that defines it.",
  ),
  no_subscribers: kind(
    422,
    2,
    false,
    "The topic has no subscribers",
    "Start a worker with a task that subscribes to it. `skein topic list` shows the subscriptions.",
  ),
  bad_input: kind(422, 2, false, "Invalid input", "Correct the input."),
  task_failed: kind(422, 1, false, "A task failed", "Check its error and log."),
  usage: kind(400, 2, false, "Invalid command line or setting", "See --help."),
} as const;

/** `skein explain CODE` says what each code means. */
export type ErrorCode = keyof typeof errorKinds;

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
  /** The token, session or login was revoked or has expired, so retrying will not help. */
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
  /** With `conflict` from a retry: the same request with `force` accepts the risks that the message names. */
  readonly needsForce?: true;
  /** In the response to a batch whose jobs were all rejected: the response item for each job. */
  readonly items?: readonly unknown[];
  /** Set in the response to an event that its job will never read. */
  readonly outcome?: "late";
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
    if (super[Symbol.hasInstance](value)) return true;
    return (
      this === SkeinError &&
      value instanceof Error &&
      value.name === "SkeinError" &&
      "details" in value
    );
  }

  get kind(): ErrorKind {
    return errorKinds[this.code];
  }
}

/** Whether a request was refused because the disk of a master, or those of the workers, are full. */
export function isFull({ code }: SkeinError): boolean {
  return code === "journal_full" || code === "no_room";
}

/** Whether a request was refused because memory or a queue is full, or because too many requests are in progress. */
export function lacksRoom({ code }: SkeinError): boolean {
  return code === "overloaded" || code === "queue_full";
}

/** Running out of capacity is not an outage, because the work that uses the capacity may need the caller's permit. */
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
  /** In seconds. The refusal of one job in a batch has no header to carry it. */
  readonly retryAfter?: number;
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
  readonly needsForce?: true;
  readonly items?: readonly unknown[];
  readonly outcome?: "late";
}

export function toProblem(error: SkeinError): Problem {
  return {
    type: `urn:skein:error:${error.code}`,
    title: error.kind.title,
    status: error.kind.status,
    detail: error.message,
    code: error.code,
    hint: error.hint,
    retryable: error.kind.retryable,
    ...(error.details.retryAfter !== undefined && { retryAfter: error.details.retryAfter }),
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
    ...(error.details.needsForce && { needsForce: true }),
    ...(error.details.items && { items: error.details.items }),
    ...(error.details.outcome && { outcome: error.details.outcome }),
  };
}

export function fromProblem(
  problem: Partial<Problem>,
  retryAfter = problem.retryAfter,
): SkeinError {
  const code = problem.code !== undefined && isErrorCode(problem.code) ? problem.code : "internal";
  return new SkeinError(code, problem.detail ?? problem.title ?? "The master gave no reason", {
    ...(problem.hint !== undefined && { hint: problem.hint }),
    ...(problem.instance !== undefined && { instance: problem.instance }),
    ...(problem.errors !== undefined && { fields: problem.errors }),
    ...(typeof retryAfter === "number" && { retryAfter }),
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
    ...(problem.needsForce === true && { needsForce: true }),
  });
}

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
