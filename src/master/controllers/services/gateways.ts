// The gateways as one term's leader knows them: by their heartbeats alone (G2).
//
// - A gateway is one process. After a restart the old one may still finish its calls, so both count.
// - Heartbeats are numbered and complete, so one that is late or repeated changes nothing.
// - A gateway has confirmed a table only if this leader has sent it that table. An index from anywhere else
//   may belong to another history, if an older copy of the journal was put back.

import { refuse, type Answer } from "../../../core/refusal.ts";
import type { Clock } from "../../../lib/clock.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Heartbeat, GatewaysView } from "../../../protocol/services/gateway-views.ts";

export interface ReceivedHeartbeat {
  readonly id: string;
  readonly heartbeat: Heartbeat;
  /** Where other machines reach the gateway, or null if they do not. */
  readonly url: string | null;
}

export interface Gateway {
  readonly id: string;
  /** Its newest heartbeat. */
  heartbeat: Heartbeat;
  url: string | null;
  heardAt: number;
  /** The index of the last table that this leader has sent it, and of the last that it has confirmed, or 0. */
  sent: number;
  confirmed: number;
}

export type HeartbeatOutcome =
  | { readonly kind: "late" | "repeated"; readonly gateway: Gateway }
  /** `before` is its previous heartbeat, if this leader has heard one. */
  | { readonly kind: "new"; readonly gateway: Gateway; readonly before: Heartbeat | undefined };

export class Gateways {
  readonly #clock: Clock;
  readonly #journalId: string;
  /**
   * In the order of their first heartbeats. A gateway that is gone keeps its entry, so that a late heartbeat cannot
   * revive it.
   */
  readonly #all = new Map<string, Gateway>();

  constructor(clock: Clock, journalId: string) {
    this.#clock = clock;
    this.#journalId = journalId;
  }

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  hear({ id, heartbeat, url }: ReceivedHeartbeat): Answer<HeartbeatOutcome> {
    const key = `${id} ${heartbeat.incarnation}`;
    const heardAt = this.#clock.now();
    const gateway = this.#all.get(key);
    if (!gateway) {
      if (!this.#makeRoom()) return tooMany();
      const first = { id, heartbeat, url, heardAt, sent: 0, confirmed: 0 };
      this.#all.set(key, first);
      return { ok: true, kind: "new", gateway: first, before: undefined };
    }
    const before = gateway.heartbeat;
    if (heartbeat.n < before.n || before.state === "gone")
      return { ok: true, kind: "late", gateway };
    gateway.heardAt = heardAt;
    if (heartbeat.n === before.n) return { ok: true, kind: "repeated", gateway };
    Object.assign(gateway, { heartbeat, url });
    // A gateway's index may also decrease, because it accepts a `rewound` table however late that table arrives.
    const isOurs = heartbeat.have === gateway.sent || heartbeat.have === gateway.confirmed;
    gateway.confirmed = isOurs && heartbeat.journalId === this.#journalId ? heartbeat.have : 0;
    return { ok: true, kind: "new", gateway, before };
  }

  /** A silent gateway is never dropped to make room, because it may still send calls. */
  #makeRoom(): boolean {
    for (const [key, { heartbeat }] of this.#all) {
      if (this.#all.size < limits.gatewaysMax) break;
      if (heartbeat.state === "gone") this.#all.delete(key);
    }
    return this.#all.size < limits.gatewaysMax;
  }

  /** Returns the gateways that were forgotten without having shut down cleanly. */
  forgetSilent(): Gateway[] {
    const forgotten: Gateway[] = [];
    for (const [key, gateway] of this.#all) {
      if (this.#silentMs(gateway) < limits.gatewayForgottenMs) continue;
      this.#all.delete(key);
      if (gateway.heartbeat.state !== "gone") forgotten.push(gateway);
    }
    return forgotten;
  }

  /** All gateways that may have calls. */
  known(): Gateway[] {
    return [...this.#all.values()].filter(({ heartbeat }) => heartbeat.state !== "gone");
  }

  /** The gateways that are still sending heartbeats. */
  live(): Gateway[] {
    return this.known().filter((one) => this.#silentMs(one) < limits.gatewaySilentMs);
  }

  /** Where programs may send calls. Live gateways come first. */
  listed(tableIndex: number): GatewaysView["items"] {
    // Only one process can listen at an address, so a restarted gateway replaces one that was killed.
    const serving = this.known().filter(({ heartbeat }) => heartbeat.state === "serving");
    const byAddress = new Map(
      serving.map((one) => [`${one.heartbeat.network || one.id} ${one.heartbeat.port}`, one]),
    );
    return [...byAddress.values()]
      .map((one) => ({
        id: one.id,
        localUrl: `http://127.0.0.1:${one.heartbeat.port}`,
        network: one.heartbeat.network,
        url: one.url,
        pin: one.heartbeat.listens === "pinned" ? (one.heartbeat.pin ?? null) : null,
        upToDate: one.confirmed >= tableIndex,
        silentMs: Math.round(this.#silentMs(one)),
      }))
      .sort((a, b) => Number(isSilent(a)) - Number(isSilent(b)));
  }

  #silentMs({ heardAt }: Gateway): number {
    return this.#clock.now() - heardAt;
  }
}

export function isSilent({ silentMs }: { readonly silentMs: number }): boolean {
  return silentMs >= limits.gatewaySilentMs;
}

function tooMany() {
  return refuse(
    "overloaded",
    `The leader has reached its limit of ${limits.gatewaysMax} gateways.`,
    {
      hint: "Stop a gateway. A killed gateway is removed after a minute.",
      retryAfter: 10,
    },
  );
}
