// Turns a requested change into the job of a new version. Settings that are not given stay as they were.

import type { Code, JobSpec, Needs } from "../../protocol/model.ts";
import { servicesQueue } from "../../protocol/model/services.ts";
import { prepareLabel, sentFiles, type Labels, type Serves } from "../../protocol/model.ts";
import { byText } from "../classes.ts";

type Optional<T> = { readonly [Key in keyof T]?: T[Key] | undefined };

export interface VersionChange extends Optional<
  Pick<Serves, "concurrency" | "timeoutMs" | "startMs" | "drainMs" | "health" | "stopFirst">
> {
  readonly code?: Code | undefined;
  readonly environment?: JobSpec["environment"];
  /** The labels of the installers that the environment needs. */
  readonly tools?: Labels | undefined;
  /** The values are sealed. Null removes a variable. */
  readonly env?: Readonly<Record<string, string | null>> | undefined;
  /** A command needs no hidden label, because every worker that runs replicas supports all its fields. */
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
    ...(change.environment && { environment: change.environment }),
    queue: servicesQueue,
    priority,
    needs: {
      amounts: amounts
        ? { ...amounts, memory: amounts["memory"] || memoryDefault }
        : (base?.needs.amounts ?? { memory: memoryDefault }),
      required: {
        ...(change.needs?.required ?? requiredBy("user", base)),
        ...(change.environment && { ...change.tools, [prepareLabel.name]: prepareLabel.value }),
      },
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

/** The environment that a version keeps if the change includes no new code. */
export function environmentOf(base: JobSpec | undefined): VersionChange {
  return { environment: base?.environment, tools: requiredBy("environment", base) };
}

/**
 * An environment's labels are added and removed with that environment, and `--require` replaces only the other labels.
 */
function requiredBy(who: "user" | "environment", spec: JobSpec | undefined): Labels {
  const ownerOf = (name: string) =>
    spec?.environment && (name.startsWith("tool.") || name === prepareLabel.name)
      ? "environment"
      : "user";
  const all = Object.entries(spec?.needs.required ?? {});
  return Object.fromEntries(all.filter(([name]) => ownerOf(name) === who));
}

/** A text that is equal for two versions exactly if they run the same code in the same way. */
export function settingsText({ code, needs, serves, environment }: JobSpec): string {
  const layers = environment?.layers.map(({ hash, timeoutMs }) => [hash, timeoutMs]);
  return JSON.stringify([code, needs, layers, { ...serves, version: 0 }], (_, value: unknown) => {
    if (value === null || typeof value !== "object" || Array.isArray(value)) return value;
    return Object.entries(value).toSorted(([a], [b]) => byText(a, b));
  });
}

/** The stored files that replicas read. The job's first part keeps them from being freed. */
export function filesOf({
  code,
  environment,
}: Pick<VersionChange, "code" | "environment">): string[] {
  return [...new Set(sentFiles({ code, environment }).map(({ hash }) => hash))];
}
