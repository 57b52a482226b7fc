// Describes the workers that the partition guard waits for: how many they are, where they are, and until when. All of
// it follows from the state, so the journal stores none of it.

import type { Labels } from "../../protocol/model.ts";
import type { Silence } from "../note.ts";
import { regularWorkers } from "../on-worker.ts";
import type { State } from "../state.ts";

/** The labels that say where a worker is, widest first. */
const locationLabels = ["region", "zone", "rack"];
const locationsShown = 3;

/** Returns undefined unless the partition guard holds at `time` and a worker is still silent. */
export function partitionGuardText(state: State, time: number): string | undefined {
  if (state.brakeUntil <= time) return undefined;
  const silence = silenceOf(state);
  return silence.silent === 0 ? undefined : `${inactivityText(silence)}.`;
}

export function silenceOf(state: State): Silence {
  const live = regularWorkers(state).filter(({ number }) => !state.away.has(number));
  const silent = live.filter((worker) => worker.state === "suspect");
  return {
    silent: silent.length,
    live: live.length,
    where: whereText(silent.map(({ info }) => info.labels)),
    untilWall: state.wall + state.brakeUntil - state.time,
  };
}

/** The text has no final period, like every row of the timeline. */
export function inactivityText({ silent, live, where, untilWall }: Silence): string {
  const who = `${silent} of ${live} workers stopped responding${where === "" ? "" : `, ${where}`}`;
  return `${who}. ${silent === 1 ? "Its" : "Their"} work will not be reassigned until ${timeOfDay(untilWall)}`;
}

/** Names the location that all workers share. If there is none, it counts the workers in each location. */
function whereText(workers: readonly Labels[]): string {
  const shared: string[] = [];
  for (const label of locationLabels) {
    const locations = countLocations(workers, label);
    const [largest] = locations;
    if (!largest) continue;
    if (largest.count === workers.length) shared.push(largest.location);
    // Two zones may each have a rack 1, so narrower labels mean nothing from here on.
    else if (shared.length > 0) break;
    else {
      const shown = locations.slice(0, locationsShown);
      return shown.map(({ location, count }) => `${count} in ${location}`).join(", ");
    }
  }
  if (shared.length === 0) return "";
  return `${workers.length === 1 ? "in" : "all in"} ${shared.join(", ")}`;
}

/** The location with the most workers comes first. */
function countLocations(workers: readonly Labels[], label: string) {
  const counts = new Map<string, number>();
  for (const { [label]: value } of workers) {
    if (value !== undefined) counts.set(value, (counts.get(value) ?? 0) + 1);
  }
  return [...counts]
    .map(([value, count]) => ({ location: `${label} ${value}`, count }))
    .toSorted((a, b) => b.count - a.count || (a.location < b.location ? -1 : 1));
}

/** Masters and readers may be in different time zones, so the text names its own. */
export function timeOfDay(wall: number): string {
  const seconds = Math.floor(wall / 1_000);
  const parts = [Math.floor(seconds / 3_600) % 24, Math.floor(seconds / 60) % 60, seconds % 60];
  return `${parts.map((part) => String(part).padStart(2, "0")).join(":")} UTC`;
}
