// Runs the health checks, and records the alerts that persist in the journal (X11).
//
// Owns: when each alert was first and last seen, and the requests that begin and end it.
// Does not own: the conditions (the check-….ts files), or which alerts are open (the state).
//
// - Each poll reconciles the tracked alerts with the state. A request that was refused or lost is therefore repeated
//   with the same times (X12), and a new leader continues the open alerts.
// - After an election or a suspend of the machine, workers and standbys need time to reconnect. No alert begins during
//   that grace period, and none ends for a minute.
// - A standby checks only itself, and sends its alerts to the leader until they are recorded. The leader tells it which
//   open alerts have cleared, because the journal records that only a minute later.
// - The checks run once per second while the state changes or anything is being timed. Otherwise they sleep, and only
//   poll for conditions outside the state. Such a condition counts from the first poll that was skipped, so sleeping
//   never delays its alert.

import type { State } from "../../../core/state.ts";
import { hasRoomForAlert } from "../../../core/alerts/set-alert.ts";
import { lostCommitsAlert, alertKey, type RecordedAlert } from "../../../core/alerts/alert.ts";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { onEveryTick } from "../../../lib/deadline.ts";
import type { Log } from "../../../lib/log.ts";
import type { NamedAlert } from "../../../protocol/model/alerts.ts";
import { definitionOf, isStall, subjectOf } from "../../../protocol/alerts.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import type { PeerAlert } from "../../../protocol/peer-messages.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import { truncateText } from "../../../text/format.ts";

export interface MonitorPorts {
  readonly clock: Clock;
  readonly loop: Pick<Loop, "leads" | "rebuilding" | "peek" | "request">;
  readonly log: Log;
  readonly own: string;
  /** Is called every second, also while the checks sleep. */
  readonly sample: (state: State) => void;
  /** Whether the checks are timing nothing, so that they may sleep while the state is unchanged. */
  readonly isIdle: (state: State) => boolean;
  /** The current alerts. A standby finds only its own. */
  readonly find: (state: State) => readonly NamedAlert[];
  /** Whether this master knows too little to say that an alert of an earlier leader is over. */
  readonly isUndecided: (state: State, alert: RecordedAlert) => boolean;
}

interface TrackedAlert {
  alert: RecordedAlert;
  size: number;
  readonly firstAt: number;
  /** When it was last observed. `foundAt` is the last poll that raised it, or null if an earlier leader did. */
  lastAt: number;
  lastWall: number;
  foundAt: number | null;
  hasLasted: boolean;
  /** This standby has seen it in the journal. */
  isRecorded: boolean;
  /** Its end has been requested. */
  isEnding: boolean;
  /** No request is made before this time. */
  retryAt: number;
}

const pollMs = 1_000;
/** The most consecutive checks that are skipped, so that an idle master polls every 5 s. */
const skipsMax = 4;
/** A pending alert survives a gap of this length. */
const debounceMs = 3_000;
/** A poll that is this late follows a sleep, a stall, or a step of the clock. */
const gapMs = 5_000;
/** A batch that the journal refuses makes the master rebuild its state, so retries are rare. */
const retryMs = 15_000;
const none: readonly string[] = [];

export class AlertMonitor {
  readonly #ports: MonitorPorts;
  readonly #tracked = new Map<string, TrackedAlert>();
  #polled: { readonly at: number; readonly wall: number };
  /** The term in which this master leads, or 0. */
  #term = 0;
  /** When this master was elected, or woke up. */
  #wokeAt = -Infinity;
  #isFailing = false;
  /** The state's index at the last check, and the number of checks that have been skipped since. */
  #checkedIndex = -1;
  #skips = 0;
  /** The keys of the open alerts that the leader no longer finds, and when this master last learned them. */
  #stopped = { keys: none, at: -Infinity };
  readonly #cancel: CancelTimer;

  constructor(ports: MonitorPorts) {
    this.#ports = ports;
    this.#polled = { at: ports.clock.now(), wall: ports.clock.wall() };
    this.#cancel = onEveryTick(ports.clock, pollMs, () => this.#tick());
  }

  stop(): void {
    this.#cancel();
  }

  /** Whether the alert has lasted long enough for the journal, even if the journal cannot take it. */
  hasLasted(alert: Pick<RecordedAlert, "name" | "about">): boolean {
    return this.#tracked.get(alertKey(alert))?.hasLasted ?? false;
  }

  /** When an open alert was last seen, if this leader does not find it. The journal learns that a minute later. */
  stoppedAt(alert: Pick<RecordedAlert, "name" | "about">): number | undefined {
    const { loop, isUndecided } = this.#ports;
    const tracked = this.#tracked.get(alertKey(alert));
    if (!tracked || !loop.leads || loop.rebuilding || this.#isFailing) return undefined;
    if (this.#polled.at - (tracked.foundAt ?? tracked.firstAt) < debounceMs) return undefined;
    const isInherited = tracked.foundAt === null;
    if (isInherited && loop.peek((state) => isUndecided(state, tracked.alert))) return undefined;
    return tracked.lastWall;
  }

  /** The keys of the alerts with a `stoppedAt` on the leader. They expire quickly, because an alert may return. */
  get stopped(): readonly string[] {
    const { keys, at } = this.#stopped;
    return keys.length > 0 && this.#ports.clock.now() - at < debounceMs ? keys : none;
  }

  /** Takes the leader's `stopped`. */
  heardStopped(keys = none): void {
    this.#stopped = { keys, at: this.#ports.clock.now() };
  }

  /** What this master sends to the leader while it stands by. */
  offered(): PeerAlert[] {
    const now = this.#ports.clock.now();
    return [...this.#tracked.values()]
      .filter((tracked) => tracked.hasLasted && this.#isOwn(tracked.alert))
      .map(({ alert: { name, level, text, hint, facts }, firstAt, lastAt }) => {
        const ages = { firstMs: Math.round(now - firstAt), lastMs: Math.round(now - lastAt) };
        return { name, level, text, hint, ...(facts && { facts }), ...ages };
      });
  }

  #tick(): void {
    const { clock, loop, log } = this.#ports;
    const [now, wall] = [clock.now(), Math.floor(clock.wall())];
    // Some systems stop the monotonic clock while they sleep, so both clocks are read.
    const passed = [now - this.#polled.at, wall - this.#polled.wall];
    this.#polled = { at: now, wall };
    if (passed.some((ms) => Math.abs(ms - pollMs) > gapMs)) {
      this.#wokeAt = now;
      this.#skips = 0;
      for (const [key, { hasLasted }] of this.#tracked) if (!hasLasted) this.#tracked.delete(key);
    }
    if (loop.rebuilding) return;
    try {
      loop.peek((state) => {
        this.#ports.sample(state);
        if (this.#maySleep(state, now)) this.#skips++;
        else this.#poll(state, now);
      });
      this.#isFailing = false;
    } catch (error) {
      // A poll only reads. If an error in it halted this master, the same state would halt every successor.
      if (!this.#isFailing) log.error("health check failed", { error });
      this.#isFailing = true;
    }
  }

  #maySleep(state: State, now: number): boolean {
    const { loop, isIdle } = this.#ports;
    if (this.#skips === skipsMax || this.#tracked.size > 0 || this.#isFailing) return false;
    const hasChanged =
      state.index !== this.#checkedIndex || (loop.leads ? state.term : 0) !== this.#term;
    return !hasChanged && now - this.#wokeAt >= pastLimits.alertGraceMs && isIdle(state);
  }

  #poll(state: State, now: number): void {
    const { loop, find } = this.#ports;
    const [sleptMs, hasChanged] = [this.#skips * pollMs, state.index !== this.#checkedIndex];
    [this.#skips, this.#checkedIndex] = [0, state.index];
    const term = loop.leads ? state.term : 0;
    if (term !== this.#term && term !== 0) this.#wokeAt = now;
    this.#term = term;
    if (loop.leads) this.#inherit(state, now);
    const counts = new Map<string, number>();
    for (const { alert } of this.#tracked.values()) addOne(counts, alert.name);
    for (const found of find(state)) {
      const isNew = !this.#tracked.has(alertKey(found));
      // A thousand workers with a full disk must leave room for other alerts.
      if (isNew && addOne(counts, found.name) > pastLimits.alertsEachMax) continue;
      this.#update(found, now, hasChanged && definitionOf(found.name)?.isOfState ? 0 : sleptMs);
    }
    for (const [key, tracked] of this.#tracked) {
      if (!tracked.hasLasted) {
        if (now - (tracked.foundAt ?? now) >= debounceMs) this.#tracked.delete(key);
      } else if (loop.leads) this.#record(state, key, tracked, now);
      else this.#keepOffering(state, key, tracked, now);
    }
    if (!loop.leads) return;
    const stopped = [...state.alerts.values()].filter((one) => this.stoppedAt(one) !== undefined);
    this.heardStopped(stopped.map(alertKey));
  }

  #inherit({ alerts, leader }: State, now: number): void {
    for (const [key, alert] of alerts) {
      if (alert.name === lostCommitsAlert) continue; // Only an acknowledgement ends it.
      const tracked = this.#tracked.get(key);
      if (tracked) tracked.hasLasted = true;
      else {
        const first = newTracked(alert, now);
        const lastWall = leader?.electedWall ?? this.#polled.wall;
        this.#tracked.set(key, { ...first, lastWall, hasLasted: true });
      }
    }
  }

  /** `unseenMs` is how long the condition may have held before this check. */
  #update(found: NamedAlert, now: number, unseenMs: number): void {
    const { name, about, level, facts, ages, size = 0 } = found;
    const { firstMs = unseenMs, lastMs = 0 } = ages ?? {};
    const { wall } = this.#polled;
    const text = truncateText(found.text, pastLimits.alertTextMax);
    const hint = found.hint && truncateText(found.hint, pastLimits.alertTextMax);
    const since = Math.round(wall - firstMs);
    const alert = { name, about, level, text, hint, ...(facts && { facts }), since };
    const key = alertKey(alert);
    const tracked = this.#tracked.get(key) ?? newTracked(alert, now - firstMs);
    this.#tracked.set(key, tracked);
    // If two checks raise the same alert, the first is the more severe.
    if (tracked.foundAt === now) return;
    if (size >= tracked.size)
      Object.assign(tracked, { size, alert: { ...alert, since: tracked.alert.since } });
    Object.assign(tracked, {
      foundAt: now,
      lastAt: now - lastMs,
      lastWall: Math.round(wall - lastMs),
    });
    const isSettled = now - this.#wokeAt >= pastLimits.alertGraceMs;
    const { alertAfterMs, alertGraceMs } = pastLimits;
    const { pendingMs = definitionOf(name)?.hasGrace ? alertGraceMs : alertAfterMs } = found;
    if (ages || (isSettled && now - tracked.firstAt >= pendingMs)) tracked.hasLasted = true;
  }

  #record(state: State, key: string, tracked: TrackedAlert, now: number): void {
    if (now < tracked.retryAt) return;
    const open = state.alerts.get(key);
    if (open) {
      if (this.#isOver(state, tracked, now)) this.#request(key, tracked, tracked.lastWall);
    } else if (tracked.isEnding) this.#tracked.delete(key);
    else if (hasRoomForAlert(state)) this.#request(key, tracked, null);
  }

  #isOver(state: State, tracked: TrackedAlert, now: number): boolean {
    if (isStall(tracked.alert.name)) return tracked.foundAt !== now;
    const goneMs = now - Math.max(tracked.lastAt, this.#wokeAt);
    if (tracked.foundAt === now || goneMs < pastLimits.alertResolveMs) return false;
    if (tracked.foundAt !== null || goneMs >= pastLimits.alertUndecidedMs) return true;
    if (!this.#ports.isUndecided(state, tracked.alert)) return true;
    tracked.lastWall = this.#polled.wall;
    return false;
  }

  #request(key: string, tracked: TrackedAlert, until: number | null): void {
    const { clock, loop } = this.#ports;
    const { alert } = tracked;
    tracked.retryAt = Infinity;
    tracked.isEnding = until !== null;
    loop.request({ kind: "setAlert", alert, until }, 256 + alert.text.length, (answer) => {
      tracked.retryAt = answer.ok ? 0 : clock.now() + retryMs;
      if (answer.ok && until !== null && this.#tracked.get(key) === tracked)
        this.#tracked.delete(key);
    });
  }

  /** A standby forwards only alerts about itself, because the leader detects the others. */
  #keepOffering(state: State, key: string, tracked: TrackedAlert, now: number): void {
    tracked.isRecorded ||= state.alerts.has(key);
    const isDone = tracked.isRecorded || tracked.isEnding;
    if (tracked.foundAt !== now && (isDone || !this.#isOwn(tracked.alert)))
      this.#tracked.delete(key);
  }

  #isOwn({ name, about }: RecordedAlert): boolean {
    return about === this.#ports.own && subjectOf(name) === "master";
  }
}

function newTracked(alert: RecordedAlert, firstAt: number): TrackedAlert {
  const times = { firstAt, lastAt: firstAt, lastWall: alert.since, foundAt: null, retryAt: 0 };
  return { alert, size: 0, ...times, hasLasted: false, isRecorded: false, isEnding: false };
}

/** Returns the new count. */
function addOne(counts: Map<string, number>, name: string): number {
  const count = (counts.get(name) ?? 0) + 1;
  counts.set(name, count);
  return count;
}
