// Lists what changed around an incident. A report shows these as changes, never as the cause (X18).

import { whom } from "../../../display/whom.ts";
import { ownTokenName } from "../../../protocol/model/cluster.ts";
import { drillQueue, isDrillWorker } from "../../../protocol/model/drills.ts";
import { listed, shortId } from "../../../text/format.ts";
import type { ArchiveReads, TimelineRow } from "../../storage/archive/archive.ts";
import type { NewCode, NewVersion, SpanFacts } from "../../point-in-time/incident-facts.ts";
import { named } from "./finding.ts";
import { kindIs } from "./incident-list.ts";

export interface Change {
  readonly wall: number;
  readonly text: string;
  /** The workers, masters, queues or tasks that it is about. */
  readonly about: readonly string[];
}

const changeKinds = [
  "user.asked",
  "queue.changed",
  "worker.joined",
  "worker.cordoned",
  "worker.uncordoned",
  "worker.draining",
  "worker.gone",
  "master.joined",
  "master.resigned",
  "app.changed",
  "topic.changed",
  "service.changed",
  "schedule.changed",
  "hook.changed",
  "token.ended",
  "cluster.keyed",
  "journal.moved",
] as const;
const rowsMax = 500;
/** Workers that join or leave within this time share a line. */
const togetherMs = 10_000;

/** The rows of changes between two times, oldest first. If there are too many, it returns the newest. */
export async function changeRows(
  archive: Pick<ArchiveReads, "timeline">,
  after: number,
  before: number,
): Promise<TimelineRow[]> {
  const at = { field: "at", not: false } as const;
  const { rows } = await archive.timeline({
    limit: rowsMax,
    terms: [
      kindIs(changeKinds),
      { ...at, kind: "after", at: after },
      { ...at, kind: "before", at: before },
    ],
  });
  return rows.filter((row) => !isDrillWorker(row.worker) && row.queue !== drillQueue).toReversed();
}

/** Oldest first. `tasks` are those that the report is about. */
export function changesOf(
  rows: readonly TimelineRow[],
  facts: SpanFacts | undefined,
  tasks: readonly string[],
): Change[] {
  // People run other command lines all day, so those count only for a task that went wrong.
  const newCode = facts?.newCode.filter((one) => !one.isCommand || tasks.includes(one.task)) ?? [];
  const versions = facts?.newVersions ?? [];
  // A new version of an app has one row of its own, besides those of the workers that take it up.
  const isReported = ({ kind, worker, wall }: TimelineRow) =>
    (kind === "app.changed" && worker !== "") ||
    (kind === "worker.joined" &&
      versions.some((one) => one.worker === worker && one.wall === wall));
  // The first job of a queue creates it. That changes nothing, unless the queue came with settings.
  return [
    ...ofRows(rows.filter((row) => !isReported(row) && !row.facts?.isOnlyCreated)),
    ...newCode.map(ofCode),
    ...versions.map(ofVersion),
  ].toSorted((a, b) => a.wall - b.wall);
}

function ofRows(rows: readonly TimelineRow[]): Change[] {
  const groups: [TimelineRow, ...TimelineRow[]][] = [];
  for (const row of rows) {
    const comesInCrowds = row.kind === "worker.joined" || row.kind === "worker.gone";
    const last = groups.findLast(([first]) => first.kind === row.kind);
    if (comesInCrowds && last && row.wall - last[0].wall < togetherMs) last.push(row);
    else groups.push([row]);
  }
  return groups.map((group) => {
    const [{ wall, kind, text }] = group;
    const names = group.flatMap(({ worker, queue, master }) => [worker, queue, master]);
    const about = [...new Set(names)].filter((name) => name !== "");
    const did = kind === "worker.joined" ? "joined" : "left";
    return {
      wall,
      about,
      text: group.length > 1 ? `${named("Worker", about)} ${did}.` : `${text}.`,
    };
  });
}

function ofCode({ wall, task, job, by, isCommand }: NewCode): Change {
  const whose = by === "" || by === ownTokenName ? "" : ` from ${whom(by)}`;
  const what = isCommand ? "a new command" : "new code";
  return {
    wall,
    about: [task],
    text: `Job ${shortId(job)}${whose} introduced ${what} for task ${task}.`,
  };
}

function ofVersion({ wall, worker, version, was, others }: NewVersion): Change {
  const arrival =
    was === null
      ? `joined with version ${version}`
      : `rejoined with version ${version} instead of ${was}`;
  const rest = others.length === 0 ? "" : ` Other workers have ${listed(others)}.`;
  return { wall, about: [worker], text: `Worker ${worker} ${arrival}.${rest}` };
}
