// Writes the golden journal of this release: npx tsx test/golden/make.ts
//
// Run it once per release, right before tagging, and commit the result. Never regenerate a released journal,
// because its purpose is to reveal when old data no longer replays. If the story or the entries change before
// the release, replace the unreleased journal with --again.

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import type { Entry } from "../../src/core/entry.ts";
import { createState, type State } from "../../src/core/state.ts";
import { openTurn } from "../../src/core/machine.ts";
import { emit, type BatchPosition, type Turn } from "../../src/core/turn.ts";
import { decodeBatch, encodeBatch } from "../../src/journal/batch.ts";
import type { EncodedBatch } from "../../src/journal/journal.ts";
import { encodeEntries, entriesFormat } from "../../src/master/deciding/state-machine/codec.ts";
import { createDigestCheck, foldBatch } from "../../src/master/deciding/state-machine/replay.ts";
import { digestOf } from "../simulator/check-state.ts";
import { releases } from "../released/releases.ts";
import { runScript } from "../scenarios/run-script.ts";
import { packBatches, replay, unpackBatches, untold } from "./golden.ts";
import { playBatches } from "./batch-story.ts";
import { playHosted } from "./hosted-story.ts";
import { playServices } from "./service-story.ts";
import { playWork } from "./work-story.ts";
import { manifestOf } from "../../src/core/apps/apps.fixture.ts";
import { fireHooks } from "../../src/core/hooks/fire.ts";
import { reusedOutcome } from "./reused-outcome.ts";

const folder = new URL(".", import.meta.url);
const manifest = JSON.parse(
  readFileSync(new URL("../../package.json", import.meta.url), "utf8"),
) as { readonly version: string };
const journalFile = new URL(`${manifest.version}.journal`, folder);

if (releases.some((release) => release === manifest.version)) {
  console.error(
    `${manifest.version} is released, so its journal is final. Raise the version first.`,
  );
  process.exit(1);
}
if (existsSync(journalFile) && !process.argv.includes("--again")) {
  console.error(`${manifest.version}.journal is there already; see the top of this file`);
  process.exit(1);
}

const { world } = runScript(readFileSync(new URL("story.txt", folder), "utf8"));
const batches = [...world.journal.batches, ...fromElsewhere(world.journal.batches)];
const packed = packBatches(batches.map(({ bytes }) => bytes));
const outcome = replay(unpackBatches(packed));
const missing = untold(outcome);
if (missing.length > 0) throw new Error(`the story does not tell of ${missing.join(", ")}`);
writeFileSync(journalFile, packed);
const jsonFile = new URL(`${manifest.version}.json`, folder);
writeFileSync(jsonFile, `${JSON.stringify(outcome, null, 2)}\n`);
console.log(`${outcome.batches} batches, ${outcome.entries} entries, ${packed.length} bytes`);

/** Adds one batch for each entry that the story cannot produce: those about masters, and those not yet in use. */
function fromElsewhere(before: readonly EncodedBatch[]): EncodedBatch[] {
  const last = before.at(-1);
  if (!last) throw new Error("the story is empty");
  const state = createState(last.journalId);
  const check = createDigestCheck(() => {});
  for (const { bytes } of before) foldBatch(state, decodeBatch(bytes), check);
  const addresses = ["http://m2"];
  const made: EncodedBatch[] = [];
  const keep = (turn: Turn) => void made.push(encodeTurn(made.at(-1) ?? last, turn));
  const add = (term: number, entry: Entry) => {
    const turn = openTurn(state, term, state.time + 500, state.wall + 500);
    emit(turn, entry);
    keep(turn);
  };
  const { term } = state;
  for (const play of [playServices, playWork])
    play(state, (entries) => made.push(encodeTurn(made.at(-1) ?? last, { ...state, entries })));
  const lost = [...state.workers.values()].find((worker) => worker.state === "lost");
  add(term, { kind: "masterJoined", v: 1, id: "m2", incarnation: "1", addresses });
  add(term, { kind: "masterJoined", v: 1, id: "m3", incarnation: "1", addresses: [] });
  add(term, { kind: "masterLeft", v: 1, id: "m3" });
  for (const entry of [{ kind: "renewed", v: 1 } as const, ...laterTokens()]) add(term, entry);
  for (const key of ["stripe", "mail"])
    add(term, { kind: "keyPaused", v: 1, key, until: state.time + 60_000, by: "4f2a" });
  add(term, { kind: "keyResumed", v: 1, key: "mail" });
  for (const entry of [...failedBuilds(state), keptLonger(state)]) add(term, entry);
  playStore((entry) => add(term, entry));
  const added = { name: "v1", announced: "v1", tasks: JSON.stringify(manifestOf(["order"]).tasks) };
  add(term, { kind: "appSet", v: 1, app: "shop", added, dropped: [], live: ["v1"], current: "v1" });
  const delayed = [...state.jobs.values()].find(({ wakeTime }) => wakeTime > state.time);
  const moved = { job: delayed?.number ?? 0, of: delayed?.kind.number ?? 0, waitMs: 3_600_000 };
  add(term, { kind: "jobChanged", v: 1, ...moved, key: null });
  for (const entry of [...followsOf(state, moved.job), ...marksOfEnded(state, delayed?.id ?? "")])
    add(term, entry);
  for (const entry of [{ kind: "jobClosed", v: 2, job: moved.job } as const, keptFiles(moved.job)])
    add(term, entry);
  add(term, { kind: "memoryRaised", v: 1, job: moved.job, amount: 512_000 });
  add(term, { kind: "delayEnded", v: 1, job: delayed?.number ?? 0 });
  for (const entry of marksOfTask(delayed?.number ?? 0)) add(term, entry);
  for (const entry of [reusedOutcome(state), hookOnAlerts(), ...topics()]) add(term, entry);
  const away = { name: "MasterAway", about: "m3", level: "warn", since: state.wall } as const;
  const words = { text: "Master m3 is away.", hint: null };
  add(term, { kind: "troubleSet", v: 1, ...away, ...words, until: null });
  add(term, { kind: "troubleSet", v: 1, ...away, ...words, about: "m4", until: null });
  add(term, { kind: "troubleSet", v: 1, ...away, ...words, until: state.wall });
  const firing = openTurn(state, term, state.time + 500, state.wall + 500);
  fireHooks(firing);
  made.push(encodeTurn(made.at(-1) ?? last, firing));
  const facts = { wasStopped: false, leavesNoStandby: true };
  add(term, { kind: "troubleSet", v: 2, ...away, ...words, about: "m5", facts, until: null });
  for (const entry of marksOfWorker(state, moved.job)) add(term, entry);
  const [ended = 0] = state.retirable;
  add(term, { kind: "jobsDeleted", v: 1, jobs: [ended, delayed?.number ?? 0] });
  add(term, { kind: "retired", v: 1, job: ended });
  const settings = { weight: 1000, runningMax: 0, queuedMax: 0, keepMs: 3_600_000 };
  const kept = { name: "kept", namespace: "default", by: "token", paused: false, pausedReason: "" };
  add(term, { kind: "queueSet", v: 3, ...kept, settings });
  add(term, { kind: "queueSet", v: 4, ...kept, settings: { ...settings, stallAfterMs: 120_000 } });
  for (const play of [playHosted, playBatches]) play(state, keep);
  add(term, { kind: "storageSeen", v: 1, identity: { inode: "4243540", birth: "1799177226676" } });
  add(term, { kind: "sessionEnded", v: 1, id: "q0fX", untilWall: state.wall + 9, throughWall: 1 });
  for (const tenant of ["acme", "globex"]) add(term, erasureOf(tenant, state));
  add(term, { kind: "erasuresForgotten", v: 1, keys: ["shop\nglobex"] });
  add(term, { kind: "moved", v: 1, cluster: "cdf818194e3a8c32", prefix: "/skein" });
  add(term, { kind: "workerForgotten", v: 1, worker: lost?.number ?? 0 });
  add(term, { kind: "resigned", v: 1, to: "m2", digest: digestOf(state) });
  const elected = { term: term + 1, id: "m2", incarnation: "1", addresses };
  add(term + 1, { kind: "elected", v: 1, ...elected, digest: digestOf(state) });
  return made;
}

function marksOfWorker(state: State, job: number): Entry[] {
  const [worker = 0] = state.workers.keys();
  return [
    ...[true, false].map((isSilent): Entry => ({ kind: "workerSilent", v: 1, worker, isSilent })),
    ...[true, false, true].map((holds): Entry => ({ kind: "workerHolds", v: 1, worker, holds })),
    { kind: "workerProbed", v: 1, job, worker },
  ];
}

function topics(): Entry[] {
  const none = { subscribed: [], unsubscribed: [], forgotten: [] };
  const changes = [
    { subscribed: ["order"] },
    { unsubscribed: ["order"] },
    { subscribed: ["order"] },
  ];
  return changes.map((change) => ({
    kind: "topicChanged",
    v: 1,
    topic: "paid",
    ...none,
    ...change,
  }));
}

function keptFiles(job: number): Entry {
  return { kind: "filesKept", v: 1, job, task: 0, attempt: 1, hash: "c".repeat(64), size: 2_048 };
}

function followsOf({ jobs }: State, job: number): Entry[] {
  const other = [...jobs.values()].find(({ number, ended }) => number !== job && ended === "");
  const earlier = other?.number ?? 0;
  return [true, false].map((follows) => ({ kind: "jobFollows", v: 1, job, earlier, follows }));
}

function marksOfTask(job: number): Entry[] {
  const marked = { job, first: 0, count: 1, reason: 0, error: Buffer.from("null") };
  return ([2, 3] as const).map((v) => ({ kind: "swept", v, ...marked }));
}

function marksOfEnded(state: State, by: string): Entry[] {
  const job = [...state.finished].at(-1) ?? 0;
  const cancel = { wall: 1_700_000_000_000, said: "refunded" };
  return [
    { kind: "jobRetried", v: 1, job, by },
    { kind: "jobReplaced", v: 1, job, by },
    { kind: "idReused", v: 1, job, by },
    { kind: "cancelledLate", v: 1, job, cancel },
  ];
}

function keptLonger({ kept }: State): Entry {
  return { kind: "keptLonger", v: 1, jobs: [...kept.keys()].slice(0, 1) };
}

function hookOnAlerts(): Entry {
  const target = { kind: "webhook", url: "sealed1.AAAA", secret: null } as const;
  const settings = { on: ["trouble.began"], tasks: [], target, by: "token" } as const;
  const change = { kind: "set", settings } as const;
  return { kind: "hookChanged", v: 1, name: "chat", change, by: "token", key: null };
}

function encodeTurn(
  previous: EncodedBatch,
  turn: BatchPosition & { readonly entries: readonly Entry[] },
): EncodedBatch {
  return encodeBatch({
    journalId: previous.journalId,
    index: turn.index,
    term: turn.term,
    batchId: `${turn.index}`.padStart(32, "0"),
    previousHash: previous.hash,
    format: entriesFormat,
    time: turn.time,
    wall: turn.wall,
    bytes: encodeEntries(turn.entries),
  });
}

function laterTokens(): Entry[] {
  const token = { hash: "5".repeat(64), name: "workers", role: "worker", shared: true } as const;
  const origin = { invitation: null, untilWall: 0, on: "", by: "token", from: null };
  const ofApp = { hash: "6".repeat(64), name: "shop", role: "app" } as const;
  const scope = { app: "shop", queues: ["mail", "search-*"] };
  return [
    { kind: "tokenMade", v: 2, ...token, ...origin, forgets: null },
    { kind: "tokenMade", v: 3, ...ofApp, scope, ...origin, forgets: null },
  ];
}

function playStore(add: (entry: Entry) => void): void {
  add({ kind: "bucketSet", v: 1, address: "s3://skein/shop" });
  for (const hash of ["a1", "b2"])
    add({ kind: "objectStored", v: 1, hash, place: "bucket", key: `j/${hash}-0`, size: 9 });
  add({ kind: "objectsStruck", v: 1, hashes: ["a1"] });
  add({ kind: "objectsTrashed", v: 1, place: "database", keys: ["j/c3-0", "j/d4-0"] });
  add({ kind: "objectsDeleted", v: 1, place: "database", keys: ["j/c3-0"] });
}

/** One pause that lasts, and one that has ended. */
function failedBuilds({ workers, time }: State): Entry[] {
  const worker = [...workers.values()].find(({ state }) => state !== "lost")?.number ?? 0;
  const failed = {
    v: 1,
    worker,
    until: time + 30_000,
    count: 1,
    why: "conda: exit code 1",
  } as const;
  return [
    { kind: "environmentFailed", ...failed, hash: "a" },
    { kind: "environmentFailed", ...failed, hash: "b" },
    { kind: "environmentResumed", v: 1, worker, hash: "b" },
  ];
}

function erasureOf(tenant: string, { nextJob, time, wall }: State): Entry {
  const erased = { jobs: 2, schedules: 1, outboxRows: 0 };
  const rest = {
    waivesUndos: false,
    calls: ["c1"],
    erased,
    beganTime: time,
    ended: { time, wall },
  };
  return { kind: "erasureSet", v: 1, erasure: { tenant, app: "shop", upTo: nextJob - 1, ...rest } };
}
