// Decides which parts of a submit make it the same child as an earlier one (F2): its task, its inputs, and the options
// that can affect its result. Journals keep the hash, so the text that is hashed must stay the same for existing options.

import { hash } from "node:crypto";
import type { State } from "../../../core/state.ts";
import { environmentHash, isHiddenLabel, type JobSpec } from "../../../protocol/model.ts";
import type { GivenOptions } from "../../../protocol/model/apps.ts";
import type { SubmitBody } from "./submit-body.ts";
import { identifyingBytes } from "./identifying-bytes.ts";

/** A submit by name has only what its caller gave, so a deploy that changes the task's definition changes no child. */
type Given = GivenOptions & Pick<JobSpec, "task" | "code">;

/**
 * True or a function for each field that is part of a child's identity. When in doubt, include the field, because a false
 * match skips an effect.
 */
const identifies: Record<keyof JobSpec, boolean | ((spec: Given) => unknown)> = {
  // What runs. The task of a command is only a name for people.
  task: ({ task, code }) => code.kind !== "command" && task,
  code: ({ code }) => (code.kind === "command" ? { ...code, env: sorted(code.env) } : code),
  gang: true,
  cache: true,
  // What it can read, and when.
  labels: ({ labels }) => sorted(labels),
  tenant: true,
  namespace: true,
  delayMs: true,
  after: true,
  // Where it runs. A worker may serve only some queues. Memory is a limit, which a deploy raises as it does a timeout.
  queue: true,
  environment: environmentHash,
  needs: ({ needs: { amounts, required, preferred } = {} }) => [
    sorted(amounts).filter(([name]) => name !== "memory"),
    sorted(required).filter(([name]) => !isHiddenLabel(name)),
    sorted(preferred),
  ],
  // How it is scheduled, limited, retried and stored.
  priority: false,
  timeouts: false,
  retry: false,
  onFailure: false,
  concurrency: false,
  keysFrom: false,
  uses: false,
  perSlot: false,
  fenced: false,
  scratch: false,
  undo: false,
  undoRetry: false,
  ifClientGone: false,
  encoding: false,
  group: false,
  parent: false,
  // A resumed map, or a job with a unique name, is never a child.
  resumes: false,
  unique: false,
  uniqueScope: false,
  overlap: false,
  delayMaxMs: false,
  debouncedMs: false,
  // Set by the master.
  by: false,
  serves: false,
  hook: false,
  mixes: false,
  batch: false,
  batchKey: false,
  traceparent: false,
  childOf: false,
  undoOf: false,
  scheduled: false,
  origin: false,
  callKey: false,
  datesFrom: false,
  parentRank: false,
  firstRun: false,
  releases: false,
  retryOf: false,
};

const identifying = Object.entries(identifies).filter(([, part]) => part !== false);
const workChars = 32;

/** `head` must not be resolved yet. */
export function workOf(state: State, { head, lines }: SubmitBody): string {
  const { spec, given, inherits, key, open } = head;
  const { task, code } = spec;
  const own: Given = given
    ? { ...given, task, code }
    : { ...spec, queue: inherits.queue ? undefined : spec.queue };
  const fields = identifying.flatMap(([name, part]) => {
    const value: unknown = typeof part === "function" ? part(own) : Reflect.get(own, name);
    const isUnset = !value || (Array.isArray(value) && value.length === 0);
    return isUnset ? [] : [[name, value]];
  });
  const text = Buffer.concat([
    Buffer.from(`${JSON.stringify([fields, key, open])}\n`),
    identifyingBytes(lines),
  ]);
  return hash("sha256", withFirstRuns(state, own.after, text)).slice(0, workChars);
}

/**
 * A map over the outputs of a child stays the same when that child runs again, because the results that it has used are
 * kept. Any other job that depends on a failed child has either not started, or has reacted to the failure.
 */
export function withFirstRuns(state: State, after: Given["after"], text: Uint8Array): Uint8Array {
  let result = text;
  for (const { job, mode, on } of after ?? []) {
    const first = state.jobs.get(state.jobNumbers.get(job) ?? 0)?.spec.firstRun;
    if (!first || mode !== "each" || on === "ended") continue;
    result = Buffer.from(Buffer.from(result).toString().replaceAll(job, first));
  }
  return result;
}

function sorted<Value>(record: Readonly<Record<string, Value>> = {}): [string, Value][] {
  return Object.entries(record).sort(([a], [b]) => (a < b ? -1 : 1));
}
