// Identifiers. Columns, frames, and the journal use dense numbers, and users see strings.

/** A job's public name: 16 lower-case hex digits. Any unique prefix of at least 4 is accepted. */
export type JobId = string;
/** A job's dense number: 1, 2, 3 … in the order of submission within one journal. */
export type JobNumber = number;
/** A task is named by its job and its number within it, from 0: "4f2a91c0d1e2f3a4/17". */
export type TaskNumber = number;
/** A worker's name as given by its operator, or its host name and a suffix. */
export type WorkerId = string;
/** A worker's dense number within one journal, from 1; 0 means none. */
export type WorkerNumber = number;
/** Identifies one run of a process: 16 hex digits, new at each start. */
export type Incarnation = string;
/** SHA-256 of a payload's bytes, 64 lower-case hex digits. */
export type PayloadHash = string;

export const jobIdPattern = /^[0-9a-f]{16}$/;
export const jobPrefixPattern = /^[0-9a-f]{4,16}$/;
export const hashPattern = /^[0-9a-f]{64}$/;
/** Queues, task names, workers, labels: printable, no spaces, no slashes, at most 128. */
export const namePattern = /^[A-Za-z0-9_][A-Za-z0-9_.:@#-]{0,127}$/;
/** A worker's id is a name, unless a drill has started the worker. */
export const workerIdPattern = /* @__PURE__ */ nameOr(/^:drill-[0-9a-f]{16}-[12]$/);

function nameOr(other: RegExp): RegExp {
  return new RegExp(`${namePattern.source}|${other.source}`);
}

/**
 * Returns the reason if this is not a valid name for a kept value. Most file names are valid, including those with spaces
 * and accents.
 */
export function dataNameProblem(name: string): string | undefined {
  if (name.length === 0 || name.length > 255) return "A name must have 1 to 255 characters.";
  if (/[\p{Cc}\p{Cs}\p{Bidi_Control}]/u.test(name))
    return "A name cannot contain control characters.";
  if (/[/\\]|^\.\.?$/.test(name)) return `The name "${name}" could be mistaken for a path.`;
  if (jobPrefixPattern.test(name))
    return `The name "${name}" could be mistaken for a job id prefix.`;
  return undefined;
}

export function taskName(job: JobId, task: TaskNumber): string {
  return `${job}/${task}`;
}

/** Parses "job/17" or "job". Returns undefined for anything else. */
export function parseTaskName(text: string): { job: string; task?: number } | undefined {
  const match = /^([0-9a-f]{4,16})(?:\/(\d{1,9}))?$/.exec(text);
  if (!match?.[1]) return undefined;
  return match[2] === undefined ? { job: match[1] } : { job: match[1], task: Number(match[2]) };
}
