// Refuses the names that 0.11.0 offered and this version does not. Without types, a program would otherwise lose an
// option or read undefined, and behave differently without an error. This file is part of every bundle.

import { SkeinError } from "../../protocol/errors.ts";

const replacements = {
  outlive: "detached",
  "timeouts.silence": "timeouts.idle",
  'onFailure: "ask"': 'onFailure: "hold"',
  "ctx.save": "ctx.checkpoint",
  "ctx.saved": "ctx.lastCheckpoint",
  "skein.enqueue": "createProducer({ skein }).enqueue",
  "skein.enqueueMany": "createProducer({ skein }).enqueueMany",
  "skein.sql": "createProducer({ skein }).sql",
  "skein.queue": "createProducer({ skein }).queue",
  "skein.where": "createProducer({ skein }).where",
  "skein.payload": "bytes() of a StoredFile, or skein.client.payload(hash),",
  overtakenUndos: "`skein job retry UNDO --force`",
  "undone.begun": "mayHaveRun(name)",
  "skein.job(task, id)": "createProducer({ skein }).job(task, id)",
};

type RemovedName = keyof typeof replacements;

export function removed(name: RemovedName): SkeinError {
  const message = `${name} was removed in Skein 0.12.0. Use ${replacements[name]} instead.`;
  return new SkeinError("invalid", message, { hint: "The changelog lists all removed names." });
}

/** For the options of a definition or a job, as a program passes them. @throws SkeinError `invalid` */
export function refuseRemovedOptions(options: unknown): void {
  const { outlive, timeouts, onFailure }: Record<string, unknown> = Object(options);
  if (outlive !== undefined) throw removed("outlive");
  if (timeouts && Object(timeouts).silence !== undefined) throw removed("timeouts.silence");
  if (onFailure === "ask") throw removed('onFailure: "ask"');
}

/** Hidden properties that throw when they are read. A program may still assign its own values to them. */
export function removedMembers(owner: "ctx" | "skein" | "undone"): PropertyDescriptorMap {
  const members: PropertyDescriptorMap = {};
  // Object.keys loses the types of the keys.
  for (const name of Object.keys(replacements) as RemovedName[]) {
    const [, prefix, member] = /^(\w+)\.(\w+)$/.exec(name) ?? [];
    if (prefix !== owner || !member) continue;
    members[member] = {
      configurable: true,
      get() {
        throw removed(name);
      },
      set(this: object, value: unknown) {
        Object.defineProperty(this, member, {
          value,
          writable: true,
          enumerable: true,
          configurable: true,
        });
      },
    };
  }
  return members;
}
