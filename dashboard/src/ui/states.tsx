// Shows each state as a word, a symbol and a color, so that no user depends on just one of them.

import { endStates, isEndState, taskStates, type TaskCounts } from "../../../src/protocol/model.ts";
import { count } from "../../../src/protocol/text.ts";

type Tone = "ok" | "bad" | "lost" | "run" | "retry" | "idle" | "block" | "warn" | "off";

interface StateStyle {
  readonly tone: Tone;
  readonly sign: string;
}

const looks: Readonly<Record<string, StateStyle>> = {
  succeeded: { tone: "ok", sign: "✓" },
  failed: { tone: "bad", sign: "✕" },
  cancelled: { tone: "off", sign: "⊘" },
  running: { tone: "run", sign: "▶" },
  assigned: { tone: "run", sign: "▷" },
  backoff: { tone: "retry", sign: "↻" },
  asking: { tone: "warn", sign: "?" },
  asleep: { tone: "block", sign: "‖" },
  suspended: { tone: "block", sign: "‖" },
  done: { tone: "ok", sign: "✓" },
  timed_out: { tone: "warn", sign: "⚠" },
  ready: { tone: "idle", sign: "○" },
  waiting: { tone: "block", sign: "◌" },
  open: { tone: "block", sign: "…" },
  lost: { tone: "lost", sign: "⚠" },
  given_back: { tone: "off", sign: "↩" },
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
const serviceLooks: Readonly<Record<string, StateStyle>> = {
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

export const lookOf = (state: string): StateStyle => looks[state] ?? other;

const words: Readonly<Record<string, string>> = {
  asking: "held",
  backoff: "retrying",
  given_back: "given back",
  timed_out: "timed out",
};
export const wordOf = (state: string): string => words[state] ?? state;

export function ServiceState({ state }: { readonly state: string }) {
  return <State state={state} look={serviceLooks[state]} />;
}

/** A task of a service's version waits for nothing: no replica has its number now. */
export function TaskState(props: { readonly state: string; readonly isReplica: boolean }) {
  return <State state={props.isReplica && props.state === "waiting" ? "unused" : props.state} />;
}

/** The API keeps the usual state for what asks or sleeps, and that would hide what it waits for. */
export function shownState(view: {
  readonly state: string;
  readonly asks?: unknown;
  readonly asleep?: unknown;
  readonly suspended?: unknown;
}): string {
  // A job with other tasks that run keeps its own state.
  if (view.suspended && !view.asks && view.state !== "running") return "suspended";
  return view.asks ? "asking" : view.asleep === true ? "asleep" : view.state;
}

export function State(props: { readonly state: string; readonly look?: StateStyle | undefined }) {
  const { state, look: { tone, sign } = lookOf(state) } = props;
  return (
    <span className={`state tone-${tone}`}>
      <span className="sign" aria-hidden="true">
        {sign}
      </span>
      {wordOf(state)}
    </span>
  );
}

/** The order of a progress bar's segments, from done to pending. */
const barOrder = [
  ...endStates,
  "asking" as const,
  "asleep" as const,
  ...taskStates.filter((state) => !isEndState(state)).toReversed(),
];

const barWord = (key: string): string => (key === "assigned" ? "running" : wordOf(key));

interface Counted {
  readonly counts: TaskCounts;
  readonly asks?: { readonly tasks: number } | undefined;
  readonly asleep?: number | undefined;
}

/** The counts, with the tasks that ask or sleep apart from the others of their state. */
export function shownCounts({ counts, asks, asleep = 0 }: Counted) {
  const asking = asks?.tasks ?? 0;
  const [backoff, assigned] = [counts.backoff - asking, counts.assigned - asleep];
  return { ...counts, backoff, assigned, asking, asleep };
}

function segmentsOf(counted: Counted) {
  const counts = shownCounts(counted);
  return barOrder.map((key) => ({ key, n: counts[key] })).filter(({ n }) => n > 0);
}

/** Shows task counts by state as one stacked bar. */
export function StateBar(props: Counted & { readonly thick?: boolean }) {
  const segments = segmentsOf(props);
  const words = segments.map(({ key, n }) => `${count(n)} ${barWord(key)}`);
  const text = words.length === 0 ? "no tasks yet" : words.join(", ");
  return (
    <span className={props.thick ? "bar thick" : "bar"} role="img" aria-label={text} title={text}>
      {segments.map(({ key, n }) => (
        <span key={key} className={`seg seg-${key}`} style={{ flexGrow: n }} />
      ))}
    </span>
  );
}

/** The bar's legend, with each state's count. */
export function StateLegend(props: Counted) {
  return (
    <ul className="legend">
      {segmentsOf(props).map(({ key, n }) => (
        <li key={key}>
          <span className={`swatch seg-${key}`} aria-hidden="true" />
          <b>{count(n)}</b> {barWord(key)}
        </li>
      ))}
    </ul>
  );
}
