// The key of a cached result. Anything that might affect the result is included: a needless miss only costs time, but a
// false hit is a wrong result that nobody notices.
//
// Files are named by their hashes, in the code and in the input. The hash of a folder also covers which of its files
// is newer, because tools such as make act on that. `skein map` puts the value of each placeholder into the input.

import { createHash, hash } from "node:crypto";
import {
  cpuVariables,
  varyingVariables,
  type VaryingVariable,
} from "../../protocol/compute/cache.ts";
import type { CacheQuestion } from "../../protocol/compute/cache-routes.ts";
import type { CacheKey } from "../../protocol/compute/facts.ts";
import { environmentHash, type Labels } from "../../protocol/model.ts";
import { fullCpus } from "../slots/common/kept-environment.ts";
import type { SlotAttempt } from "../slots/executor.ts";
import { unsentFiles } from "./unsent-files.ts";

/** Raise these when a fix changes what tasks compute, so that the results of older workers are not reused. */
const versions = { function: 2, command: 4 };

type Keyed = Pick<SlotAttempt, "job" | "task" | "attempt" | "input">;

export function questionOf(given: Keyed, unsent = unsentFiles(given)): CacheQuestion {
  const key = cacheKey(given, unsent);
  return { job: given.job.number, task: given.task, attempt: given.attempt, key };
}

export function cacheKey(given: Keyed, unsent = unsentFiles(given)): CacheKey {
  const { job, task, input } = given;
  const { code, needs, scratch } = job;
  const version = code.kind === "command" ? versions.command : versions.function;
  const unkeyed = unkeyedVariables(given);
  const runs = code.kind === "command" ? { ...code, env: sorted(code.env, unkeyed) } : code;
  // A scratch result has too few copies for a lasting job.
  const settings: unknown[] = [
    version,
    runs,
    environmentHash(job),
    sorted(needs.required),
    scratch,
  ];
  if (textsOf(given).some((text) => cpuVariables.some((name) => text.includes(name))))
    settings.push(fullCpus(needs.amounts));
  if (unsent.versions.length > 0) settings.push(unsent.versions);
  // With the name here, a miss never points to the job of an unrelated task.
  const whose = JSON.stringify([job.task, unkeyed.includes("SKEIN_TASK") ? null : task]);
  return {
    code: hash("sha256", JSON.stringify(settings)),
    input: createHash("sha256").update(whose).update(input).digest("hex"),
  };
}

export function unkeyedVariables(given: Keyed): readonly VaryingVariable[] {
  const texts = textsOf(given);
  return varyingVariables.filter((name) => !texts.some((text) => text.includes(name)));
}

/** The strings in which a command can refer to a variable. */
function textsOf({ job, input }: Keyed): string[] {
  const { code, environment } = job;
  if (code.kind !== "command") return [];
  const builds = environment?.layers.flatMap(({ prepare = [] }) => prepare) ?? [];
  return [...code.argv, ...Object.values(code.env), ...builds, Buffer.from(input).toString()];
}

function sorted(values: Labels, without: readonly string[] = []) {
  const entries = Object.entries(values).filter(([name]) => !without.includes(name));
  return entries.sort(([a], [b]) => (a < b ? -1 : 1));
}
