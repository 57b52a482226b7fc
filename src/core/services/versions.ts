// Turns a requested change into the job of a new version. Settings that are not given stay as they were.

import { servicesQueue, type Code, type JobSpec, type Needs } from "../../protocol/model.ts";
import type { Serves } from "../../protocol/model.ts";
import { byText } from "../classes.ts";

type Optional<T> = { readonly [Key in keyof T]?: T[Key] | undefined };

export interface VersionChange extends Optional<
  Pick<Serves, "concurrency" | "timeoutMs" | "startMs" | "drainMs" | "health" | "stopFirst">
> {
  readonly code?: Code | undefined;
  /** The values are sealed. Null removes a variable. */
  readonly env?: Readonly<Record<string, string | null>> | undefined;
  /** No hidden label is needed, because every worker that runs replicas supports all fields of a command. */
  readonly needs?: Optional<Needs> | undefined;
}

export interface Identity {
  readonly name: string;
  readonly version: number;
  readonly namespace: string;
  readonly by: string;
}

/** What a replica counts as, unless its version asks for memory. */
const memoryDefault = 256_000;
/** Above every priority that a job can have, so that no task takes a worker that a replica has reserved. */
const priority = 1_001;

export function versionSpec(
  { name, version, namespace, by }: Identity,
  base: JobSpec | undefined,
  change: VersionChange & { readonly code: Code },
): JobSpec {
  const before = base?.serves;
  const amounts = change.needs?.amounts;
  const env = Object.entries({ ...before?.env, ...change.env }).flatMap(([key, value]) =>
    value === null ? [] : [[key, value] as const],
  );
  return {
    task: `${name}@${version}`,
    code: change.code,
    queue: servicesQueue,
    priority,
    needs: {
      amounts: amounts
        ? { ...amounts, memory: amounts["memory"] || memoryDefault }
        : (base?.needs.amounts ?? { memory: memoryDefault }),
      required: change.needs?.required ?? base?.needs.required ?? {},
      preferred: change.needs?.preferred ?? base?.needs.preferred ?? {},
    },
    timeouts: { queuedMs: 0, runMs: 0, silenceMs: 0 },
    retry: { attempts: 1, backoffMs: 0, backoffMaxMs: 0, finalErrors: [] },
    onFailure: "continue",
    concurrency: null,
    fenced: true,
    delayMs: 0,
    labels: {},
    after: [],
    encoding: "json",
    ifClientGone: "close",
    namespace,
    by,
    parent: null,
    retryOf: null,
    group: null,
    serves: {
      service: name,
      version,
      concurrency: change.concurrency ?? before?.concurrency ?? 100,
      timeoutMs: change.timeoutMs ?? before?.timeoutMs ?? 60_000,
      startMs: change.startMs ?? before?.startMs ?? 60_000,
      drainMs: change.drainMs ?? before?.drainMs ?? 30_000,
      health: change.health ?? before?.health ?? "",
      stopFirst: change.stopFirst ?? before?.stopFirst ?? false,
      limitsMemory: amounts ? Boolean(amounts["memory"]) : (before?.limitsMemory ?? false),
      env: Object.fromEntries(env),
    },
  };
}

/** A text that is equal for two versions exactly if they run the same code in the same way. */
export function settingsText({ code, needs, serves }: JobSpec): string {
  return JSON.stringify([code, needs, { ...serves, version: 0 }], (_, value: unknown) => {
    if (value === null || typeof value !== "object" || Array.isArray(value)) return value;
    return Object.entries(value).toSorted(([a], [b]) => byText(a, b));
  });
}

/** The stored files that replicas read. The job's first part keeps them from being freed. */
export function filesOf(code: Code | undefined): string[] {
  if (code?.kind !== "command") return [];
  return [...new Set([...(code.pieces ?? []), ...(code.files ?? [])].map(({ hash }) => hash))];
}
