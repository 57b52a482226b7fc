// Records facts about masters: elections, handovers, membership, feature levels, snapshots, and trims.

import type { FeatureLevels } from "../../protocol/model/cluster.ts";
import type { Effect } from "../effect.ts";
import type {
  Elected,
  FeatureLevel,
  MasterJoined,
  MasterLeft,
  ProcessId,
  Resigned,
  SnapshotTaken,
  Trimmed,
} from "../entry.ts";
import { noteElection } from "./elections.ts";
import { unreachable } from "../invariants.ts";
import { armRates } from "../rates/rates.ts";
import { refuse, type Answer } from "../refusal.ts";
import type { MasterRecord, State } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { levelRaise } from "./feature-level.ts";
import { carryHoldersOver } from "../data/holders.ts";
import { slotsMaxOf } from "../workers/register.ts";
import { claimStoredKeys } from "../rates/key-limits.ts";
import { forgetsOnceTasks, keepsStrictestLimit } from "./old-rules.ts";
import { armLedger } from "../call-limits/stored.ts";

type LeadingEntry =
  | Elected
  | MasterJoined
  | MasterLeft
  | Resigned
  | FeatureLevel
  | SnapshotTaken
  | Trimmed;

export function applyLeading(state: State, entry: LeadingEntry, effects: Effect[]): void {
  switch (entry.kind) {
    case "elected":
      return applyElected(state, entry, effects);
    case "masterJoined":
      return applyMasterJoined(state, entry, effects);
    case "masterLeft":
      return applyMasterLeft(state, entry, effects);
    case "resigned":
      return applyResigned(state, entry, effects);
    case "featureLevel":
      carryHoldersOver(state, entry.level);
      if (!keepsStrictestLimit(state) && keepsStrictestLimit({ featureLevel: entry.level }))
        claimStoredKeys(state);
      state.featureLevel = entry.level;
      if (forgetsOnceTasks(state)) state.oldOnceTasks.clear();
      for (const worker of state.workers.values()) worker.slotsMax = slotsMaxOf(state, worker.info);
      return;
    case "snapshotTaken":
      state.snapshotIndex = entry.index;
      effects.push({ kind: "note", note: { about: "snapshot.taken", index: entry.index } });
      return;
    case "trimmed":
      return applyTrimmed(state, entry, effects);
    default:
      return unreachable(entry);
  }
}

function applyElected(state: State, entry: Elected, effects: Effect[]): void {
  state.term = entry.term;
  state.leader = {
    id: entry.id,
    incarnation: entry.incarnation,
    addresses: entry.addresses,
    term: entry.term,
    electedAt: state.time,
    electedWall: state.wall,
    process: entry.process ?? null,
  };
  const { term, incarnation } = entry;
  noteElection(state.elections, { term, index: state.index, incarnation, wall: state.wall });
  armRates(state);
  armLedger(state);
  effects.push({ kind: "elected" });
  const note = { about: "master.elected", master: entry.id, term: entry.term } as const;
  effects.push({ kind: "note", note });
  setMaster(state, entry, effects);
}

function applyMasterJoined(state: State, entry: MasterJoined, effects: Effect[]): void {
  setMaster(state, entry, effects);
  effects.push({ kind: "note", note: { about: "master.joined", master: entry.id } });
}

function setMaster(state: State, entry: MasterJoined | Elected, effects: Effect[]): void {
  const { id, incarnation, addresses, levels = firstLevels, process = null } = entry;
  state.masters.set(id, { id, incarnation, addresses, levels, process });
  effects.push({ kind: "masters" });
}

function applyMasterLeft(state: State, entry: MasterLeft, effects: Effect[]): void {
  state.masters.delete(entry.id);
  effects.push({ kind: "masters" });
  effects.push({ kind: "note", note: { about: "master.left", master: entry.id } });
}

function applyResigned(state: State, entry: Resigned, effects: Effect[]): void {
  const master = state.leader?.id ?? "";
  effects.push({ kind: "resigned", from: master, to: entry.to });
  effects.push({ kind: "note", note: { about: "master.resigned", master, to: entry.to } });
  state.leader = null;
}

/** The feature levels assumed for masters that report none (version 0.1.0). */
const firstLevels = [1, 1] as const;

export interface JoinMasterRequest {
  readonly kind: "joinMaster";
  readonly id: string;
  readonly incarnation: string;
  readonly addresses: readonly string[];
  readonly levels: FeatureLevels;
  readonly process?: ProcessId;
}

/** Records a standby's hello, and raises the feature level to the highest that all masters support (L11). */
export function joinMaster(turn: Turn, request: JoinMasterRequest): Answer {
  const { kind: _, ...master } = request;
  // The level may have risen since the standby's hello. If that master were recorded, it would block every later rise.
  if (master.levels[1] < turn.state.featureLevel)
    return refuse("conflict", `Master ${master.id} cannot read what this cluster writes.`);
  const known = turn.state.masters.get(master.id);
  if (!known || !sameMaster(known, master)) emit(turn, { kind: "masterJoined", v: 1, ...master });
  for (const entry of levelRaise(turn.state)) emit(turn, entry);
  return { ok: true };
}

export interface ForgetMasterRequest {
  readonly kind: "forgetMaster";
  readonly id: string;
}

/** Removes a long-absent master, so that nothing waits for it. If it returns, it joins again. */
export function forgetMaster(turn: Turn, { id }: ForgetMasterRequest): Answer {
  const { masters, leader } = turn.state;
  if (masters.has(id) && leader?.id !== id) emit(turn, { kind: "masterLeft", v: 1, id });
  for (const entry of levelRaise(turn.state)) emit(turn, entry);
  return { ok: true };
}

function sameMaster(a: MasterRecord, b: Omit<JoinMasterRequest, "kind">): boolean {
  return (
    a.incarnation === b.incarnation &&
    a.addresses.join() === b.addresses.join() &&
    a.levels.join() === b.levels.join()
  );
}

function applyTrimmed(state: State, entry: Trimmed, effects: Effect[]): void {
  state.trimIndex = entry.below;
  effects.push({ kind: "trim", below: entry.below });
}

export interface NoteSnapshotRequest {
  readonly kind: "noteSnapshot";
  readonly index: number;
  readonly digest: string;
  readonly file: string;
}

/** Records a snapshot that has been verified. */
export function noteSnapshot(turn: Turn, request: NoteSnapshotRequest): Answer {
  if (request.index <= turn.state.snapshotIndex) return { ok: true };
  const { index, digest, file } = request;
  emit(turn, { kind: "snapshotTaken", v: 1, index, digest, file });
  return { ok: true };
}

export interface TrimRequest {
  readonly kind: "trim";
  readonly below: number;
}

/** Trims up to the last snapshot at most. A trim is an entry so that a deposed leader cannot trim (A5). */
export function trim(turn: Turn, request: TrimRequest): Answer {
  const { state } = turn;
  if (request.below > state.snapshotIndex + 1) {
    return refuse("conflict", `There is no snapshot at ${request.below - 1} or later.`);
  }
  if (request.below > state.trimIndex) emit(turn, { kind: "trimmed", v: 1, below: request.below });
  return { ok: true };
}
