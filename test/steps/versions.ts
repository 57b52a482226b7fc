// The versions of a program that its deploys bring: which calls each one inserts, removes, renames or reorders, and
// which of those changes it declares. Nothing here knows Skein.

import type { Random } from "../simulator/random.ts";
import { rivalOf, type Calls, type Program } from "./programs.ts";

/** A call of the program that a deploy may change. */
export interface Site {
  readonly name: string;
  readonly type: "step" | "sleep" | "wait" | "invoke";
  /** Its caller relies on its being made immediately, in order to stop it. */
  readonly isStopped?: boolean;
  readonly isRetried?: boolean;
  /** It throws, so that a call behind it is not made. */
  readonly fails?: boolean;
  /** A sender knows its name. */
  readonly isSent?: boolean;
}

/** The calls that stand in the place of the program's own call X, before and after an edit. */
const shapes = {
  insert: ["X", "AX"],
  append: ["X", "XA"],
  remove: ["AX", "X"],
  truncate: ["XA", "X"],
  replace: ["AX", "BX"],
  rename: ["X", "R"],
  swap: ["ABX", "BAX"],
  move: ["AX", "XA"],
} as const;
export type EditKind = keyof typeof shapes;

export interface Edit {
  readonly kind: EditKind;
  readonly site: string;
  /** What the calls A and B are. */
  readonly extra: "step" | "flaky" | "sleep" | "wait";
  readonly rival: ReturnType<typeof rivalOf>;
}

/** The option `changes` of a task. */
export interface Declaration {
  readonly added: readonly string[];
  readonly removed: readonly string[];
  readonly renamed: Readonly<Record<string, string>>;
}

export interface Version {
  readonly applied: readonly Edit[];
  readonly declaration: Declaration;
}

export const noDeclaration: Declaration = { added: [], removed: [], renamed: {} };
const renamedSuffix = " (new)";
/** Longer than an attempt lingers. */
const extraWaitMs = 8_000;

/** Each site has at most one edit. */
export function drawEdits(random: Random, program: Program, sites: readonly Site[]): Edit[] {
  // Only a step with several tries shows its key in two versions, and only the last call can be dropped by a return.
  const favored = sites.filter((site) => site.isRetried === true || site === sites.at(-1));
  const pick = () => random.pick(random.chance(0.3) ? favored : sites);
  const chosen = new Set(Array.from({ length: random.between(1, 5) }, pick));
  return [...chosen].map((site) => ({
    kind: random.pick(kindsFor(site)),
    site: site.name,
    extra: random.pick(["step", "step", "flaky", "sleep", "wait"] as const),
    rival: rivalOf(program, site.name),
  }));
}

function kindsFor({ type, isStopped, isSent, fails }: Site): EditKind[] {
  if (isStopped) return ["rename"];
  const kinds: EditKind[] = ["insert", "append", "remove", "truncate", "replace", "swap"];
  if (!isSent) kinds.push("rename", "rename");
  if (type === "step" && !fails) kinds.push("move");
  return kinds;
}

/** The first version has no edit, and the last one has all. A declaration stays in the later versions. */
export function drawVersions(random: Random, edits: readonly Edit[]): Version[] {
  const count = random.between(2, 3);
  const diligence = random.pick([0, 0.5, 1]);
  const plans = edits.map((edit) => ({
    edit,
    since: random.between(1, count - 1),
    declared: random.chance(diligence) ? declarationOf(edit, random.chance(0.2)) : noDeclaration,
  }));
  return Array.from({ length: count }, (_, i) => {
    const due = plans.filter(({ since }) => since <= i);
    const declaration = merged(due.map(({ declared }) => declared));
    return { applied: due.map(({ edit }) => edit), declaration };
  });
}

/** A call that has moved ahead of another is new in that place. */
function declarationOf(edit: Edit, hasWildcard: boolean): Declaration {
  const [before, after] = [namesOf(edit, false), namesOf(edit, true)];
  if (edit.kind === "rename")
    return { ...noDeclaration, renamed: { [edit.site]: edit.site + renamedSuffix } };
  const isReordered = edit.kind === "swap" || edit.kind === "move";
  const spelled = (name: string) => (hasWildcard ? name.replace(/\]$/, "*") : name);
  return {
    added: (isReordered ? after.slice(0, 1) : without(after, before)).map(spelled),
    removed: without(before, after).map(spelled),
    renamed: {},
  };
}

export function without(names: readonly string[], others: readonly string[]): string[] {
  return names.filter((name) => !others.includes(name));
}

export function merged(all: readonly Declaration[]): Declaration {
  return {
    added: all.flatMap(({ added }) => added),
    removed: all.flatMap(({ removed }) => removed),
    renamed: Object.fromEntries(all.flatMap(({ renamed }) => Object.entries(renamed))),
  };
}

export function isListed(patterns: readonly string[], name: string): boolean {
  return patterns.some((one) =>
    one.endsWith("*") ? name.startsWith(one.slice(0, -1)) : one === name,
  );
}

/** The calls in the place of the edit's site, in their order. */
export function namesOf({ kind, site }: Edit, isApplied: boolean): string[] {
  const names = { X: site, R: site + renamedSuffix, A: `+${site} [A]`, B: `+${site} [B]` };
  return shapes[kind][isApplied ? 1 : 0].split("").map((letter) => Reflect.get(names, letter));
}

/** What a step does is known by the step's first name. */
export function originalName(name: string): string {
  return name.replace(renamedSuffix, "");
}

/** Whether only some versions have this call. */
export function isExtra(name: string): boolean {
  return name.startsWith("+");
}

/** The tries that such a step needs. */
export function extraRuns(name: string, edits: readonly Edit[]): number {
  const edit = edits.find(({ site }) => name.startsWith(`+${site} [`));
  return edit?.extra === "flaky" ? 2 : 1;
}

/** The calls of the program in this version. */
export function editedCalls(calls: Calls, edits: readonly Edit[], version: Version): Calls {
  const namesAt = (edit: Edit) => namesOf(edit, version.applied.includes(edit));
  const edited = <T>(site: string, call: (name: string) => Promise<T>): Promise<T> => {
    const edit = edits.find((one) => one.site === site);
    if (!edit) return call(site);
    const promise = runInTurn(namesAt(edit), call, (name) => callExtra(calls, edit, name));
    // As with a call of Skein, the program may await it only after it has been rejected.
    promise.catch(() => {});
    return promise;
  };
  return {
    ...calls,
    step: (site, act) => edited(site, (name) => calls.step(name, act)),
    sleep: (site, ms) => edited(site, (name) => calls.sleep(name, ms)),
    waitFor: (site, ms) => edited(site, (name) => calls.waitFor(name, ms)),
    invoke: (site, children) => edited(site, (name) => calls.invoke(name, children)),
    stopWaiting(site) {
      const edit = edits.find((one) => one.site === site);
      return calls.stopWaiting((edit && namesAt(edit).find((name) => !isExtra(name))) ?? site);
    },
  };
}

async function runInTurn<T>(
  names: readonly string[],
  callOwn: (name: string) => Promise<T>,
  callOther: (name: string) => Promise<unknown>,
): Promise<T> {
  const at = names.findIndex((name) => !isExtra(name));
  for (const name of names.slice(0, at)) await callOther(name);
  const value = await callOwn(names[at] ?? "");
  for (const name of names.slice(at + 1)) await callOther(name);
  return value;
}

async function callExtra(calls: Calls, { extra }: Edit, name: string): Promise<unknown> {
  if (extra === "sleep") return calls.sleep(name, extraWaitMs);
  if (extra === "wait") return calls.waitFor(name, extraWaitMs);
  const value = await calls.step(name, { after: undefined, failures: extra === "flaky" ? 1 : 0 });
  if (value !== name) throw new Error(`${name} has returned ${value}`);
  return value;
}
