// The secrets in this process's environment (Y7).
//
// A program may set a variable at any time, as dotenv or a vault's client does, and Node does not announce that.
// Reading `process.env` costs more than a small job, so errors and output read it again only within a budget of about
// 2% of the time, and values once per second. A secret stays known after its variable is changed or deleted.

import { performance } from "node:perf_hooks";
import { dropOldest } from "../../lib/drop-oldest.ts";
import { type Secret, SecretMask } from "./secret-mask.ts";
import { secretCharsMin, secretsIn } from "./secret-variables.ts";

/** About fifty times as long as it takes to read one variable. */
const budgetMsPerVariable = 0.2;
/**
 * How far a burst may exceed the budget. Errors get a larger allowance, so that heavy output cannot use up their share.
 */
const overdraftMs = { output: 500, error: 1_000 };
const valuesRereadMs = 1_000;
const secretsMax = 1_000;

/** The names of the variables by secret, oldest first. */
const known = new Map<string, string>();
let mask = new SecretMask([]);
let readAt = -Infinity;
let spentUntil = 0;
let variableCount = 0;
let report: ((secrets: readonly Secret[]) => void) | undefined;

/** Without `use`, this returns the current mask and does not reread the environment. */
export function processMask(use?: keyof typeof overdraftMs): SecretMask {
  if (!use || spentUntil - performance.now() >= overdraftMs[use]) return mask;
  // Other reads are not charged. They have no limit, and would use up the budget for long after a burst.
  readSecrets();
  spentUntil = Math.max(spentUntil, readAt) + variableCount * budgetMsPerVariable;
  return mask;
}

/** The mask for a command that has these variables too. */
export function maskWith(env: Readonly<Record<string, string>>): SecretMask {
  const own = secretsIn(env);
  return own.length === 0 ? mask : new SecretMask([...knownSecrets(), ...own]);
}

/** The mask without the secrets that occur in this text. */
export function maskExcept(text: string): SecretMask {
  const isAbsent = (secret: Secret) => new SecretMask([secret]).hide(text) === text;
  return new SecretMask(knownSecrets().filter(isAbsent));
}

/** Returns the name of a variable whose secret is part of a value. */
export function secretNameIn(json: string): string | undefined {
  if (json.length < secretCharsMin) return undefined;
  if (performance.now() - readAt > valuesRereadMs) readSecrets();
  return mask.nameIn(json);
}

/** `what` is a phrase such as "The result". */
export function secretWarning(what: string, name: string): string {
  return `${what} contains the secret in ${name}. Values are stored unchanged, so whoever can view the job can read it. Leave it out of the value, and consider rotating it.`;
}

/** Call this after code that is likely to set variables. */
export function readSecrets(env: NodeJS.ProcessEnv = process.env): void {
  const variables = { ...env };
  readAt = performance.now();
  variableCount = Object.keys(variables).length;
  const current = secretsIn(variables);
  if (current.every(([, value]) => known.has(value))) return;
  // Reinserting the current secrets makes them the newest entries, so that only former secrets are evicted.
  for (const [, value] of current) known.delete(value);
  dropOldest(known, secretsMax);
  for (const [name, value] of current) known.set(value, name);
  mask = new SecretMask(knownSecrets());
  report?.(knownSecrets());
}

/** Only the worker sees what a slot writes directly to its descriptors, so it must know the slot's secrets. */
export function reportSecrets(send: (message: SlotSecrets) => void): void {
  report = (secrets) => send({ kind: "secrets", secrets });
  readSecrets();
}

/** Each of these messages replaces the previous one. */
export interface SlotSecrets {
  readonly kind: "secrets";
  readonly secrets: readonly Secret[];
}

function knownSecrets(): Secret[] {
  return Array.from(known, ([value, name]) => [name, value]);
}
