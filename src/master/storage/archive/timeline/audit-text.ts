// The texts of the timeline rows that say who did something: requests, changes of data, and tokens.

import type { Asked } from "../../../../core/entry.ts";
import type { DataNote } from "../../../../core/note.ts";
import type { Token } from "../../../../core/state.ts";
import { who, whom } from "../../../../display/whom.ts";
import { roleText } from "../../../../protocol/access/app-scope.ts";

/** For each action, its words and the field of the row that names its object. */
const actions = {
  cancelJob: ["cancelled job", "job"],
  deleteJob: ["deleted job", "job"],
  eraseTenant: ["erased tenant", undefined],
  eraseWithoutUndos: ["erased, without running its undos, tenant", undefined],
  cancelTask: ["cancelled task", "job"],
  markTask: ["set the outcome of task", "job"],
  abandonTask: ["abandoned the attempt of task", "job"],
  closeJob: ["closed job", "job"],
  changeJob: ["changed job", "job"],
  releaseJob: ["released the parked job", "job"],
  answer: ["retried held tasks in", "job"],
  setQueue: ["changed queue", "queue"],
  pauseQueue: ["paused queue", "queue"],
  resumeQueue: ["resumed queue", "queue"],
  drain: ["drained worker", "worker"],
  cordon: ["cordoned worker", "worker"],
  uncordon: ["uncordoned worker", "worker"],
  forgetWorker: ["removed worker", "worker"],
  declareTasks: ["declared new tasks of app", undefined],
  removeApp: ["removed old versions of app", undefined],
  resumeLimit: ["resumed limit", undefined],
  unsubscribe: ["unsubscribed task", undefined],
  acknowledgeLoss: ["acknowledged the loss at batch", undefined],
  stepDown: ["requested the step-down of master", "master"],
} as const satisfies Record<Asked["what"], readonly [string, string | undefined]>;

export function askedText({ by, what, on }: Pick<Asked, "by" | "what" | "on">) {
  const [did, field] = actions[what];
  // A task's row belongs to its job.
  return {
    text: `${who(by)} ${did} ${on}`,
    by,
    ...(field && { [field]: on.replace(/\/\d+$/, "") }),
  };
}

export function dataText(note: DataNote) {
  const { by } = note;
  const byWhom = by && ` by ${whom(by)}`;
  if (note.about === "data.freed") {
    const text = `The stored inputs and results of job ${note.id} were freed`;
    if (note.why === "asked") return { text: text + byWhom, job: note.id, ...(by && { by }) };
    return {
      text: `${text}, because the workers' disks were full`,
      job: note.id,
      level: "warn" as const,
    };
  }
  const name = JSON.stringify(note.name);
  const until = note.untilWall === 0 ? "" : `, until ${dateOf(note.untilWall)}`;
  const texts = {
    kept: `A value was stored under the name ${name}`,
    replaced: `The value stored under the name ${name} was replaced`,
    removed: `The name ${name} was removed`,
    expired: `The name ${name} has expired`,
  };
  return { text: texts[note.what] + byWhom + until, ...(by && { by }) };
}

export function tokenMadeText(token: Token) {
  return { text: madeText(token), by: token.by, ...machineOf(token) };
}

function madeText(token: Token): string {
  const { name, role, by, invitation, untilWall } = token;
  if (token.from !== null) {
    return `${name} joined as ${role}${locationOf(token)}, invited by ${whom(by)}`;
  }
  const until = untilWall === 0 ? "" : `, until ${dateOf(untilWall)}`;
  if (!invitation)
    return `${who(by)} created a token for ${name}: ${roleText({ role, ...token.scope })}${until}`;
  const uses = invitation.uses === 1 ? "1 use" : `${invitation.uses || "any number of"} uses`;
  return `${who(by)} ${invitation.named ? "invited" : "created"} ${name}: ${role}, ${uses}${until}`;
}

export function tokenEndedText(token: Token, by: string) {
  const { name, invitation } = token;
  const invited = invitation?.named ? `the invitation for ${name}` : name;
  const what = invitation ? invited : `the token for ${name}${locationOf(token)}`;
  const did = token.ended?.why === "replaced" ? "A new token replaced" : `${who(by)} revoked`;
  return { text: `${did} ${what}`, by, ...machineOf(token) };
}

/** The joining machine supplies its own location, so the text must be sanitized before it reaches a terminal. */
function locationOf({ on }: Token): string {
  return on === "" ? "" : ` on ${on.replaceAll(/\p{Cc}/gu, "?")}`;
}

/** Every master writes this row while it applies the journal, so no date may throw. */
function dateOf(wall: number): string {
  const iso = new Date(Math.min(wall, Date.UTC(9999, 11, 31))).toISOString();
  return `${iso.slice(0, 10)} ${iso.slice(11, 16)} UTC`;
}

function machineOf({ name, role, invitation, shared }: Token) {
  return !invitation && !shared && (role === "worker" || role === "master") ? { [role]: name } : {};
}
