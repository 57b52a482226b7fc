// Shows each state as a word, a symbol and a color, so that no user depends on just one of them.

import { endStates } from "../../../src/protocol/model.ts";
import { countsText, stateWord, type ShownCounts } from "../../../src/display/shown-states.ts";
import { shownCounts } from "../../../src/display/job-counts.ts";
import { count } from "../../../src/text/format.ts";

export { shownState } from "../../../src/display/shown-states.ts";

type Tone = "ok" | "bad" | "lost" | "run" | "retry" | "idle" | "block" | "warn" | "off";

interface StateStyle {
  readonly tone: Tone;
  readonly sign: string;
}

const appearances: Readonly<Record<string, StateStyle>> = {
  succeeded: { tone: "ok", sign: "✓" },
  failed: { tone: "bad", sign: "✕" },
  cancelled: { tone: "off", sign: "⊘" },
  running: { tone: "run", sign: "▶" },
  assigned: { tone: "run", sign: "▷" },
  retrying: { tone: "retry", sign: "↻" },
  held: { tone: "warn", sign: "?" },
  parked: { tone: "warn", sign: "■" },
  sleeping: { tone: "block", sign: "‖" },
  suspended: { tone: "block", sign: "‖" },
  started: { tone: "run", sign: "▷" },
  done: { tone: "ok", sign: "✓" },
  "timed out": { tone: "warn", sign: "⚠" },
  ready: { tone: "idle", sign: "○" },
  delayed: { tone: "block", sign: "◔" },
  blocked: { tone: "block", sign: "◌" },
  waiting: { tone: "block", sign: "◌" },
  open: { tone: "block", sign: "…" },
  lost: { tone: "lost", sign: "⚠" },
  "given back": { tone: "off", sign: "↩" },
  active: { tone: "ok", sign: "●" },
  suspect: { tone: "warn", sign: "?" },
  draining: { tone: "retry", sign: "↓" },
  drained: { tone: "off", sign: "▫" },
  cordoned: { tone: "off", sign: "⊘" },
  gone: { tone: "off", sign: "–" },
  leading: { tone: "ok", sign: "★" },
  "standing by": { tone: "run", sign: "●" },
  away: { tone: "bad", sign: "⚠" },
  unknown: { tone: "off", sign: "?" },
  paused: { tone: "warn", sign: "‖" },
  submitted: { tone: "run", sign: "▷" },
  skipped: { tone: "warn", sign: "↷" },
  ongoing: { tone: "bad", sign: "●" },
  version: { tone: "off", sign: "⇄" },
};
/** For services, versions and replicas. A task that is `ready` still waits, whereas a ready replica works. */
const serviceAppearances: Readonly<Record<string, StateStyle>> = {
  ready: { tone: "ok", sign: "●" },
  starting: { tone: "run", sign: "▷" },
  deploying: { tone: "run", sign: "↑" },
  short: { tone: "warn", sign: "⚠" },
  asleep: { tone: "idle", sign: "○" },
  removing: { tone: "off", sign: "↓" },
  current: { tone: "ok", sign: "●" },
  next: { tone: "run", sign: "↑" },
  sick: { tone: "bad", sign: "⚠" },
  replacing: { tone: "retry", sign: "↻" },
  leaving: { tone: "off", sign: "↓" },
  stopping: { tone: "off", sign: "▫" },
};
const other: StateStyle = { tone: "off", sign: "·" };

export const appearanceOf = (state: string): StateStyle => appearances[stateWord(state)] ?? other;

export function ServiceState({ state }: { readonly state: string }) {
  return <State state={state} appearance={serviceAppearances[state]} />;
}

/** A task of a service's version waits for nothing: no replica has its number now. */
export function TaskState(props: { readonly state: string; readonly isReplica: boolean }) {
  return <State state={props.isReplica && props.state === "waiting" ? "unused" : props.state} />;
}

export function State(props: {
  readonly state: string;
  readonly appearance?: StateStyle | undefined;
}) {
  const { state, appearance: { tone, sign } = appearanceOf(state) } = props;
  return (
    <span className={`state tone-${tone}`}>
      <span className="sign" aria-hidden="true">
        {sign}
      </span>
      {stateWord(state)}
    </span>
  );
}

/** The order of a progress bar's segments, from done to pending. The other states follow. */
const barOrder = [
  ...endStates,
  "held",
  "parked",
  "sleeping",
  "running",
  "assigned",
  "retrying",
  "ready",
];

function segmentsOf(counts: ShownCounts): ShownCounts {
  const indexOf = (state: string) =>
    barOrder.includes(state) ? barOrder.indexOf(state) : barOrder.length;
  return counts.toSorted(([a], [b]) => indexOf(a) - indexOf(b));
}

/** Shows a job's task counts by state as one stacked bar. */
export function StateBar(props: Parameters<typeof shownCounts>[0] & { readonly thick?: boolean }) {
  const segments = segmentsOf(shownCounts(props));
  const text = countsText(segments) || "no tasks yet";
  return (
    <span className={props.thick ? "bar thick" : "bar"} role="img" aria-label={text} title={text}>
      {segments.map(([state, n]) => (
        <span key={state} className={`seg seg-${state}`} style={{ flexGrow: n }} />
      ))}
    </span>
  );
}

/** The bar's legend, with each state's count. */
export function StateLegend({ counts }: { readonly counts: ShownCounts }) {
  return (
    <ul className="legend">
      {segmentsOf(counts).map(([state, n]) => (
        <li key={state}>
          <span className={`swatch seg-${state}`} aria-hidden="true" />
          <b>{count(n)}</b> {state}
        </li>
      ))}
    </ul>
  );
}
