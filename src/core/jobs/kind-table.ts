// The state's table of kinds. From feature level 7 on, the journal stores a kind once, under a number that is
// never used again (J10). Jobs from older entries get a kind without a number, which exists only in memory.

import { limits } from "../../protocol/limits.ts";
import type { JobSpec } from "../../protocol/model.ts";
import { classKeyOf, shapeFor, sortedAmounts } from "../classes.ts";
import { bytesOfKind } from "../columns.ts";
import type { KindAdded } from "../entry.ts";
import { parentKeyOf } from "../flows/crowds.ts";
import { broken } from "../invariants.ts";
import { specVersion } from "../masters/level-table.ts";
import { shareKeyOf } from "../sharing.ts";
import type { Job, JobKeys, JobSettings, Kind, Kinds, State } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { commonOf, labelsText, rareOf, isCopyOf } from "./kinds.ts";
import { raisedSpec } from "../memory/outgrown.ts";
import { createCounters, dropCounters } from "./phases.ts";

/** A larger kind, such as a long command line, is seldom used twice. It leaves with its last job. Replays depend on this. */
const unusedCharsMax = 4_096;

/** The number of the spec's kind. Emits `kindAdded` if the state does not have it. */
export function ensureKind(turn: Turn, whole: JobSpec): number {
  const { byKey, lately, next } = turn.state.kinds;
  const last = lately.get(whole.task);
  if (last && (whole === last.spec || isCopyOf(whole, last.spec))) return last.number;
  const spec = commonOf(whole);
  const known = byKey.get(JSON.stringify(spec));
  if (known) {
    lately.set(spec.task, { spec: whole, number: known.number });
    return known.number;
  }
  emit(turn, { kind: "kindAdded", v: specVersion("kindAdded", spec), number: next, spec });
  return next;
}

export function applyKindAdded(state: State, { number, spec }: KindAdded): void {
  const kind = addKind(state, number, JSON.stringify(spec));
  state.kinds.next = number + 1;
  state.kinds.unused.add(kind);
  state.bytes += bytesOfKind(kind);
}

export function addKind({ kinds }: State, number: number, key: string): Kind {
  const kind = createKind(kinds, number, key);
  kinds.byNumber.set(number, kind);
  kinds.byKey.set(key, kind);
  return kind;
}

export function kindNumbered({ kinds }: Pick<State, "kinds">, number: number): Kind {
  return kinds.byNumber.get(number) ?? broken(`kind ${number} is missing`);
}

/** Splits a spec that was stored whole. */
export function takeApart({ kinds }: State, whole: JobSpec) {
  const { unnumbered } = kinds;
  const key = JSON.stringify(commonOf(whole));
  const kind = unnumbered.get(key) ?? createKind(kinds, 0, key);
  unnumbered.set(key, kind);
  return { kind, rare: rareOf(whole), labels: labelsText(whole.labels), delayMs: whole.delayMs };
}

/** The settings come from the key, so that they are the same after a replay and after a snapshot. */
function createKind(kinds: Kinds, number: number, key: string): Kind {
  const spec = JSON.parse(key) as JobSettings; // it is the JSON of such settings
  const { phases, tallies } = createCounters(kinds, spec);
  return {
    number,
    key,
    spec,
    keys: createKeys(spec),
    childKeys: [],
    amounts: sortedAmounts(spec.needs),
    shape: shapeFor(spec),
    payloads: new Map(spec.code.kind === "function" ? [[spec.code.bundle, 1]] : []),
    jobs: 0,
    phases,
    tallies,
    watched: kinds.watched,
    runMicros: 0,
    runCount: 0,
    sleeps: false,
  };
}

function createKeys(spec: JobSettings): JobKeys {
  const classKey = classKeyOf(spec);
  return { classKey, shareKey: shareKeyOf(spec), parentKey: parentKeyOf({ classKey, spec }) };
}

/** `spec` is the kind's with a job's own fields. Of those, only a child's position changes the keys. */
export function keysOf(kind: Kind, spec: JobSettings): JobKeys {
  const { childOf } = spec;
  if (!childOf) return kind.keys;
  return (kind.childKeys[2 * childOf.depth + Number(childOf.keeps)] ??= createKeys(spec));
}

/** A job whose memory was raised has amounts and keys of its own. It must be in no class while they change. */
export function keyByMemory(job: Job): void {
  if (job.raisedMemory === undefined) return;
  const spec = raisedSpec(job);
  Object.assign(job, { amounts: sortedAmounts(spec.needs) }, createKeys(spec));
}

export function holdKind({ kinds }: State, kind: Kind): void {
  if (kind.jobs++ === 0) kinds.unused.delete(kind);
}

/** Called when a job leaves the state. The unused kinds that were used last are kept for later jobs. */
export function releaseKind(state: State, kind: Kind): void {
  const { unnumbered, unused } = state.kinds;
  if (--kind.jobs > 0) return;
  if (kind.number === 0) {
    dropCounters(state.kinds, kind);
    return void unnumbered.delete(kind.key);
  }
  if (kind.key.length > unusedCharsMax) return dropKind(state, kind);
  const [oldest = kind] = unused.add(kind);
  if (unused.size > limits.unusedKindsMax) dropKind(state, oldest);
}

export function dropKind(state: State, kind: Kind): void {
  const { byNumber, byKey, lately, unused } = state.kinds;
  lately.delete(kind.spec.task);
  byNumber.delete(kind.number);
  byKey.delete(kind.key);
  unused.delete(kind);
  dropCounters(state.kinds, kind);
  state.bytes -= bytesOfKind(kind);
}
