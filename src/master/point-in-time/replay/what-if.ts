// Answers a what-if query: reads the load of a span, replays it unchanged, and replays it with the change. The effect of
// the change is the difference between the two replays. The real measurements are shown for comparison (X23).

import { present } from "../../../core/invariants.ts";
import { availableMemory } from "../../../lib/capacity.ts";
import { isoTime } from "../../../lib/clock.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { When } from "../../../protocol/point-in-time/as-of.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { plural } from "../../../text/format.ts";
import type { WhatIfQuestion, WhatIfView } from "../../../protocol/point-in-time/what-if-routes.ts";
import { decodeWhole, encodeSnapshot } from "../../storage/snapshots/snapshot-state.ts";
import type { HistoricalState, HistoricalStates } from "../historical-states.ts";
import { Budget, limitsFor } from "./budget.ts";
import { changeOf, noChange, type Change } from "./change.ts";
import { assumptions, leftBehind, unfitForWorkers, unlikeReality } from "./caveats.ts";
import type { Measured } from "./meter.ts";
import { Recorder, type Times } from "./recorder.ts";
import { Replay } from "./replay.ts";
import { replicasWithoutRoom } from "./service-load.ts";

export type History = Pick<HistoricalStates, "present" | "at" | "walk" | "oldest">;

/** All that was read from the history. */
interface Span {
  readonly recorder: Recorder;
  /** The state at the beginning. Each replay decodes a copy of its own. */
  readonly snapshot: Uint8Array;
  readonly since: Times;
  readonly until: HistoricalState;
  readonly actual: Measured;
}

interface Replayed {
  readonly measured: Measured;
  readonly leftBehind: string | undefined;
  readonly replicasWithoutRoom: number;
}

export async function whatIf(
  history: History,
  question: WhatIfQuestion,
  budget = new Budget(() => performance.now(), limitsFor(availableMemory())),
): Promise<WhatIfView> {
  const until = question.until ?? { wall: history.present.wall };
  const { since, isCut } = question.since
    ? { since: question.since, isCut: false }
    : await defaultSince(history, until);
  const span = await readSpan(history, since, until, budget);
  const { recorder, actual } = span;
  const change = changeOf(question, span, span.until.state);
  const replayed = replay(span, noChange, budget);
  const { changed, refused, warnings = [] } = tryChange(span, change, replayed, budget);
  const { contradiction } = span.until.asOf;
  return {
    since: isoTime(span.since.wall),
    until: isoTime(span.until.wall),
    really: viewOf(span, actual),
    replayed: viewOf(span, replayed.measured),
    changed: changed ? { ...viewOf(span, changed), text: change.text } : null,
    refused: refused ?? null,
    assumed: [
      ...(contradiction === undefined ? [] : [contradiction]),
      ...warnings,
      ...assumptions(recorder, actual, span.until.state),
      ...(isCut
        ? ["The time range is shorter than a day, because the history does not go back further."]
        : []),
    ],
  };
}

async function defaultSince(history: History, until: When) {
  const untilWall = "wall" in until ? until.wall : (await history.at(until)).wall;
  const wall = untilWall - pastLimits.replaySpanMs;
  const oldest = await history.oldest();
  const isCut = oldest.wall > wall;
  return { since: isCut ? { index: oldest.index } : { wall }, isCut };
}

async function readSpan(history: History, from: When, to: When, budget: Budget): Promise<Span> {
  let begun: Pick<Span, "recorder" | "snapshot" | "since"> | undefined;
  let fitWall = 0;
  const until = await history.walk(from, to, {
    begin({ state, time, wall }) {
      budget.checkState(state.bytes);
      const since = { time, wall };
      const recorder = new Recorder(state, since, (size) => budget.checkSize(size, wall, fitWall));
      begun = { recorder, snapshot: encodeSnapshot(state), since };
    },
    entry: (_state, entry, batch) => begun?.recorder.entry(entry, batch),
    batch(_state, { wall }, effects) {
      const { recorder, since } = present(begun, "the start of the time range");
      recorder.batch(effects);
      budget.checkTime(since.wall, wall);
      // The next batch may have been made in the same millisecond.
      fitWall = wall - 1;
    },
  });
  const span = present(begun, "the start of the time range");
  const actual = span.recorder.meter.result();
  if (actual.tasks === 0) {
    const message = `No task ran to completion between ${isoTime(span.since.wall)} and ${isoTime(until.wall)}, so there is nothing to replay.`;
    throw new SkeinError("not_found", message, {
      hint: "Choose another time range with --since and --until.",
    });
  }
  span.recorder.runTimes.finish(until.time);
  return { ...span, until, actual };
}

function replay(span: Span, change: Change, budget: Budget): Replayed {
  const { recorder, since, actual } = span;
  const { load, meter } = recorder;
  const onProgress = (share: number) => {
    const workMs = actual.endedTime - actual.beganTime;
    budget.checkTime(since.wall, recorder.wallOf(actual.beganTime + Math.max(share, 0.1) * workMs));
  };
  const spanMs = span.until.time - since.time;
  const plan = { load, since, spanMs, counted: meter.counted, tasks: actual.tasks, onProgress };
  const state = decodeWhole(span.snapshot);
  const measured = new Replay(state, plan, change).run();
  return {
    measured,
    leftBehind: leftBehind(state, meter.counted),
    replicasWithoutRoom: replicasWithoutRoom(state),
  };
}

function tryChange(
  span: Span,
  change: Change,
  replayed: Replayed,
  budget: Budget,
): { changed?: Measured; refused?: string; warnings?: string[] } {
  const unlike = unlikeReality(span.actual, replayed.measured);
  if (change.text === "") return { warnings: unlike === undefined ? [] : [unlike] };
  const { measured: changed, ...after } = replay(span, change, budget);
  const opening = `W${change.text.slice(1)}`;
  if (after.leftBehind && !replayed.leftBehind)
    return { refused: `${opening}, ${after.leftBehind}` };
  const changesWorkers = change.added.length + change.removed.size > 0;
  const refused =
    (changesWorkers ? unfitForWorkers(span.recorder) : undefined) ?? unlike ?? after.leftBehind;
  if (refused !== undefined) return { refused };
  const dropped = replayed.measured.tasks - changed.tasks;
  const crowded = after.replicasWithoutRoom - replayed.replicasWithoutRoom;
  const warnings = [
    dropped > 0 &&
      `${opening}, ${plural(dropped, "task")} would have been cancelled, skipped or timed out instead of running. They are excluded from the results.`,
    crowded > 0 && `${opening}, ${plural(crowded, "service replica")} would not fit.`,
    change.note !== "" && change.note,
  ].filter((sentence) => sentence !== false);
  return { changed, warnings };
}

function viewOf({ recorder, actual }: Span, measured: Measured): WhatIfView["really"] {
  const { tasks, endedTime, waitMedianMs, cpuShare } = measured;
  const largest = [...actual.queues].toSorted(([, a], [, b]) => b.tasks - a.tasks);
  const queues = largest.slice(0, pastLimits.replayQueuesMax).flatMap(([name]) => {
    const own = measured.queues.get(name);
    if (!own) return [];
    const ended = isoTime(recorder.wallOf(own.endedTime));
    return [{ name, tasks: own.tasks, ended, waitMedianMs: own.waitMedianMs }];
  });
  const wall = recorder.wallOf(endedTime);
  const lengthMs = Math.max(0, wall - recorder.wallOf(actual.beganTime));
  const share = Math.round(cpuShare * 10_000) / 10_000;
  return { tasks, ended: isoTime(wall), lengthMs, waitMedianMs, cpuShare: share, queues };
}
