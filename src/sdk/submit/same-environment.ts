// Keeps idempotency keys valid across versions of Skein. A new version may install the same packages with another
// script, or send more of the project's settings along. A program that is rerun with its old key must still find its
// job, so it submits with the recipes and variables of that job.

import { isDeepStrictEqual } from "node:util";
import type { JobSpecInput } from "../../client/index.ts";
import { cpuVariables, keyedVariablesName } from "../../protocol/compute/cache.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { Layer } from "../../protocol/model.ts";

type SentEnvironment = NonNullable<JobSpecInput["environment"]>;
type SentLayer = SentEnvironment["layers"][number];

/** Skein writes the commands of these layers, in the form `sh -c SCRIPT NAME ARGUMENT…`. */
const recipes = ["conda", "python", "npm"];

/** After `key_reused`, returns the environment as the existing job's version of Skein sent it, if that differs. */
export function withEarlierRecipes(
  own: SentEnvironment | undefined,
  refusal: unknown,
): SentEnvironment | undefined {
  const known = refusal instanceof SkeinError ? refusal.details.layers : undefined;
  if (!own || !known) return undefined;
  const layers = own.layers.map((layer, i) => asEarlier(layer, known[i]));
  return layers.some((layer, i) => layer !== own.layers[i]) ? { ...own, layers } : undefined;
}

/** Keeps the current versions of the user's files, so that the master still rejects the submit if they have changed. */
function asEarlier(own: SentLayer, known: Layer | undefined): SentLayer {
  if (!known?.prepare || known.name !== own.name || !recipes.includes(own.name)) return own;
  if (known.prepare[2] === own.prepare?.[2]) return own;
  // Only conda has the user's packages among its arguments.
  const areSame = isDeepStrictEqual(known.prepare.slice(3), own.prepare?.slice(3));
  if (own.name === "conda" && !areSame) return own;
  const files = (own.files ?? []).filter(({ name }) =>
    known.files.some((one) => one.name === name),
  );
  return { ...own, files, prepare: [...known.prepare] };
}

/** After `key_reused`, returns the spec as 0.8.0 sent it, if that differs. It did not search files for `cpuVariables`. */
export function withoutCpuMentions(spec: JobSpecInput, refusal: unknown): JobSpecInput | undefined {
  if (!(refusal instanceof SkeinError && refusal.code === "key_reused")) return undefined;
  const { code } = spec;
  if (code.kind !== "command" || !code.files) return undefined;
  const { [keyedVariablesName]: mentioned = "", ...others } = code.env ?? {};
  const names = mentioned.split(",");
  // The CLI appends them in this order.
  for (const name of cpuVariables.toReversed()) if (names.at(-1) === name) names.pop();
  if (names.join() === mentioned) return undefined;
  const env = names.length > 0 ? { ...code.env, [keyedVariablesName]: names.join() } : others;
  return { ...spec, code: { ...code, env } };
}
