// The calls of each service, summed over the gateways: the load that scaling follows, and the rates that
// people see. None of it is journaled, so each term begins without any.

import type { Clock } from "../../../lib/clock.ts";
import type { Heartbeat, ServiceLoad } from "../../../protocol/services/gateway-views.ts";
import type { ServiceDetailView, ServiceView } from "../../../protocol/services/service-views.ts";
import { endedIn, noCalls, plus, ratesOf, since, type CallCounts } from "./call-counts.ts";
import type { Gateway, Gateways } from "./gateways.ts";

export interface Load {
  /** The average number of calls that are running or queued, over the latest heartbeats of all live gateways. */
  readonly calls: number;
  readonly waiting: number;
  readonly sockets: number;
  /** By `clock.now()`. It is never earlier than when this leader first knew the service. */
  readonly lastCallAt: number;
}

interface Tally {
  counts: CallCounts;
  lastCallAt: number;
  /** The counts at each of the last ticks, oldest first. */
  readonly recent: { readonly at: number; readonly counts: CallCounts }[];
  readonly series: ServiceDetailView["series"];
}

/** The average number of calls in one gateway, by service, between two of its heartbeats. */
interface Averages {
  readonly calls: ReadonlyMap<string, number>;
  readonly until: { readonly at: number; readonly heartbeat: Heartbeat };
}

/** A gateway sends a heartbeat immediately for each new table. An average over so short a time would be noise. */
const averageMsMin = 500;
const ratesTicks = 10;
const pointTicks = 5;
const pointsMax = 180;

export class Traffic {
  readonly #clock: Clock;
  readonly #gateways: Gateways;
  readonly #tallies = new Map<string, Tally>();
  readonly #averages = new WeakMap<Gateway, Averages>();
  #ticks = 0;

  constructor(clock: Clock, gateways: Gateways) {
    this.#clock = clock;
    this.#gateways = gateways;
  }

  /** Names the services that exist. What a gateway says of any other is ignored. */
  follow(services: ReadonlyMap<string, unknown>): void {
    const at = this.#clock.now();
    for (const name of this.#tallies.keys()) if (!services.has(name)) this.#tallies.delete(name);
    for (const name of services.keys()) {
      if (this.#tallies.has(name)) continue;
      const recent = [{ at, counts: noCalls }];
      this.#tallies.set(name, { counts: noCalls, lastCallAt: at, recent, series: [] });
    }
  }

  /**
   * Counts a gateway's newest heartbeat. Its first heartbeat only sets the baseline, because an earlier leader has
   * counted those calls.
   */
  count(gateway: Gateway, before: Heartbeat | undefined): void {
    const { heartbeat } = gateway;
    for (const [name, load] of Object.entries(heartbeat.services)) {
      const tally = this.#tallies.get(name);
      if (!tally) continue;
      const gained = before ? since(load, loadIn(before, name) ?? noCalls) : noCalls;
      const hasEnded = endedIn(gained) > 0 || gained.sumMs > 0;
      if (hasEnded) tally.counts = plus(tally.counts, gained);
      if (hasEnded || load.calls + load.waiting + load.sockets > 0) {
        tally.lastCallAt = gateway.heardAt;
      }
    }
    this.#average(gateway);
  }

  #average(gateway: Gateway): void {
    const { heartbeat, heardAt } = gateway;
    // A heartbeat may have been delayed in transit, so the gateway's own clock is more accurate.
    const at = heartbeat.uptimeMs ?? heardAt;
    const from = this.#averages.get(gateway)?.until;
    if (from && at - from.at < averageMsMin) return;
    const calls = new Map<string, number>();
    for (const [name, load] of Object.entries(heartbeat.services)) {
      const busyMs = from && since(load, loadIn(from.heartbeat, name) ?? noCalls).busyMs;
      calls.set(name, from ? (busyMs ?? 0) / (at - from.at) : load.calls + load.waiting);
    }
    this.#averages.set(gateway, { calls, until: { at, heartbeat } });
  }

  /** Called each second, with the number of ready replicas of each service. */
  tick(ready: ReadonlyMap<string, number>): void {
    const at = this.#clock.now();
    const hasPoint = ++this.#ticks % pointTicks === 0;
    for (const [name, tally] of this.#tallies) {
      const { counts, recent, series } = tally;
      if (hasPoint) {
        const point = { wall: Math.floor(this.#clock.wall()), replicas: ready.get(name) ?? 0 };
        series.push({ ...this.#rates(tally, pointTicks), ...point });
        if (series.length > pointsMax) series.shift();
      }
      recent.push({ at, counts });
      if (recent.length > ratesTicks) recent.shift();
    }
  }

  #rates({ counts, recent }: Tally, ticks: number) {
    const from = recent.at(-ticks) ?? recent[0];
    const ms = Math.max(1_000, this.#clock.now() - (from?.at ?? 0));
    return ratesOf(since(counts, from?.counts ?? noCalls), ms);
  }

  loadOf(name: string): Load {
    const lastCallAt = this.#tallies.get(name)?.lastCallAt ?? this.#clock.now();
    const { waiting, sockets } = this.#now(name);
    const averageIn = (one: Gateway) => this.#averages.get(one)?.calls.get(name) ?? 0;
    const calls = this.#gateways.live().reduce((sum, one) => sum + averageIn(one), 0);
    return { calls, waiting, sockets, lastCallAt };
  }

  callsOf(name: string): ServiceView["calls"] {
    const tally = this.#tallies.get(name);
    return tally ? { ...this.#rates(tally, ratesTicks), ...this.#now(name) } : null;
  }

  #now(name: string) {
    const sum = { running: 0, waiting: 0, sockets: 0 };
    for (const { heartbeat } of this.#gateways.live()) {
      const load = loadIn(heartbeat, name);
      sum.running += load?.calls ?? 0;
      sum.waiting += load?.waiting ?? 0;
      sum.sockets += load?.sockets ?? 0;
    }
    return sum;
  }

  /** The calls that one replica has now. */
  callsAt(replica: string): number {
    return this.#gateways
      .live()
      .reduce((sum, { heartbeat }) => sum + (heartbeat.calls[replica] ?? 0), 0);
  }

  seriesOf(name: string): ServiceDetailView["series"] {
    return [...(this.#tallies.get(name)?.series ?? [])];
  }

  /** What each service has had in this term. */
  totals(): [service: string, counts: CallCounts][] {
    return [...this.#tallies].map(([name, { counts }]) => [name, counts]);
  }
}

/** A service may be named "constructor". */
function loadIn({ services }: Heartbeat, name: string): ServiceLoad | undefined {
  return Object.hasOwn(services, name) ? services[name] : undefined;
}
