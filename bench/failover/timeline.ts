/** Reads from the masters' logs when each step of a failover happened, in milliseconds after the fault. */
import { median } from "../statistics.ts";
import type { LogLine } from "./log-lines.ts";

/** In the order in which they happen. */
export const steps = [
  ["cut", "a standby detects the closed connection"],
  ["gone", "its reconnect is refused, so the leader is gone"],
  ["stands", "the next leader stands for election"],
  ["elected", "its `elected` entry is in the journal"],
  ["told", "it notifies the workers"],
  ["registered", "the first worker has registered"],
  ["start", "the first new task starts"],
  ["submit", "the first new submit is acknowledged"],
] as const;

export type Step = (typeof steps)[number][0];
export type Timeline = Readonly<Partial<Record<Step, number>>>;

const messages: Readonly<Partial<Record<Step, string>>> = {
  cut: "the connection to the leader was lost",
  gone: "leader is down",
  stands: "campaigning for leadership",
  elected: "leader elected",
  told: "became the leader; notifying workers",
  registered: "worker registered",
};

/** These steps come from the elected master's log. Either standby may notice the earlier ones. */
const ofWinner: ReadonlySet<Step> = new Set(["stands", "elected", "told", "registered"]);

export function timelineOf(
  lines: readonly LogLine[],
  wall: number,
  { startMs, submitMs }: { readonly startMs: number; readonly submitMs: number },
): Timeline {
  const winner = lines.find(({ msg }) => msg === messages.told)?.from;
  const found: Partial<Record<Step, number>> = { start: startMs, submit: submitMs };
  for (const [step] of steps) {
    const message = messages[step];
    if (message === undefined) continue;
    const line = lines.find(
      ({ msg, from }) => msg === message && (!ofWinner.has(step) || from === winner),
    );
    if (line) found[step] = Math.max(0, line.wall - wall);
  }
  return found;
}

/** The median of each step over those rounds in which it was seen. */
export function typicalTimeline(rounds: readonly Timeline[]): Timeline {
  const typical: Partial<Record<Step, number>> = {};
  for (const [step] of steps) {
    const values = rounds.flatMap((one) => one[step] ?? []);
    if (values.length > 0) typical[step] = median(values);
  }
  return typical;
}
