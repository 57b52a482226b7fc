// Starts a gateway: a server that takes calls and passes each one to a replica.
//
//   client ─▶ front ─▶ auth ─▶ proxy ─▶ connections ─▶ dial ─▶ replica
//                                │
//                             balancer ◀─ tables ─ heartbeats ─ counts ─▶ leader

import { randomUUID } from "node:crypto";
import { delay, unlessAborted } from "../lib/abort.ts";
import { systemClock, type Clock } from "../lib/clock.ts";
import { silentLog, type Log } from "../lib/log.ts";
import { networkId } from "../lib/network-id.ts";
import { SkeinError } from "../protocol/errors.ts";
import { namePattern } from "../protocol/ids.ts";
import { limits } from "../protocol/limits.ts";
import type { Heartbeat, Table } from "../protocol/services/gateway-views.ts";
import { Balancer } from "./balancing/balancer.ts";
import { Heartbeats, type HeartbeatClient } from "./heartbeats.ts";
import { Connections } from "./connections.ts";
import { ReplicaDialer } from "./dial.ts";
import { AuthCheck } from "./auth.ts";
import { IngressServer } from "./ingress-server.ts";
import { listen, type Listening, type ListenOptions } from "./listen.ts";
import { Peers } from "./peers.ts";

export interface GatewayOptions extends ListenOptions {
  readonly id: string;
  /** A client of the cluster, from `createClient`. The gateway starts even if no master answers. */
  readonly client: HeartbeatClient;
  /** The addresses or networks of load balancers, whose `X-Forwarded-` fields are believed. */
  readonly trust?: readonly string[] | undefined;
  readonly log?: Log | undefined;
  /** The clock of the calls' time limits. */
  readonly clock?: Clock | undefined;
}

export interface Gateway extends AsyncDisposable {
  readonly port: number;
  /** Where programs on this machine reach it: "http://127.0.0.1:7480". */
  readonly url: string;
  /** Resolves with the first table. */
  readonly ready: Promise<void>;
  /** Resolves when the gateway has ended: with the reason if it ended by itself. */
  readonly closed: Promise<SkeinError | undefined>;
  /** Signals load balancers to stop sending calls, waits up to 30 s for open calls to end, and then stops (G8). */
  drain(): Promise<void>;
  /** Closes all connections now. */
  stop(): Promise<void>;
}

/** After the port has closed, requests that were already on their way get this long to arrive. */
const stragglersMs = 100;

/** Resolves when the gateway listens. */
export async function startGateway(options: GatewayOptions): Promise<Gateway> {
  if (!namePattern.test(options.id)) {
    throw new SkeinError("usage", `${JSON.stringify(options.id)} is not a valid id.`, {
      hint: "Use at most 128 letters, digits and _ . : @ # -.",
    });
  }
  const gateway = new RunningGateway(options);
  await gateway.start();
  return gateway;
}

class RunningGateway implements Gateway {
  readonly ready: Promise<void>;
  readonly closed: Promise<SkeinError | undefined>;
  readonly #options: GatewayOptions;
  readonly #log: Log;
  readonly #clock: Clock;
  readonly #network = networkId();
  readonly #balancer: Balancer;
  readonly #connections: Connections;
  readonly #auth = new AuthCheck();
  readonly #front: IngressServer;
  /** Aborts when the gateway no longer waits for its calls. */
  readonly #giveUp = new AbortController();
  #listening: Listening | undefined;
  #heartbeats: Heartbeats | undefined;
  #state: Heartbeat["state"] = "serving";
  #onReady = () => {};
  #end: (reason: SkeinError | undefined) => void = () => {};

  constructor(options: GatewayOptions) {
    const { log = silentLog, clock = systemClock } = options;
    this.#options = options;
    this.#log = log;
    this.#clock = clock;
    this.#balancer = new Balancer({
      clock,
      random: Math.random,
      onNews: () => this.#heartbeats?.hurry(),
    });
    this.#connections = new Connections(new ReplicaDialer(this.#network), clock, log);
    this.#front = new IngressServer({
      balancer: this.#balancer,
      connections: this.#connections,
      clock,
      auth: this.#auth,
      peers: new Peers(options.trust ?? []),
      isStopping: () => this.#state !== "serving",
    });
    this.ready = new Promise((resolve) => (this.#onReady = resolve));
    const asked = new Promise<SkeinError | undefined>((resolve) => (this.#end = resolve));
    this.closed = asked.then((reason) => this.#shutDown().then(() => reason));
  }

  get port(): number {
    return this.#listening?.address.port ?? 0;
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  async start(): Promise<void> {
    const listening = await listen(this.#front.server, this.#options, this.#log);
    this.#listening = listening;
    this.#auth.addOwnNames(listening.names);
    const own = { incarnation: randomUUID(), network: this.#network, ...listening.address };
    this.#heartbeats = new Heartbeats({
      id: this.#options.id,
      client: this.#options.client,
      log: this.#log,
      describe: () => ({
        ...own,
        uptimeMs: performance.now(),
        state: this.#state,
        ...this.#balancer.report(),
      }),
      onTable: (table) => this.#take(table),
      onShutOut: (error) => this.#end(error),
    });
  }

  async drain(): Promise<void> {
    this.#end(undefined);
    await this.closed;
  }

  stop(): Promise<void> {
    this.#giveUp.abort();
    return this.drain();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #take(table: Table): void {
    if (!this.#balancer.take(table)) return;
    this.#log.debug("routing table updated", {
      index: table.index,
      services: table.services.length,
    });
    this.#connections.sweep();
    this.#front.tableReceived();
    this.#onReady();
  }

  async #shutDown(): Promise<void> {
    this.#state = "stopping";
    const { signal } = this.#giveUp;
    if (!signal.aborted) this.#heartbeats?.hurry();
    const cancel = this.#clock.after(limits.gatewayDrainMs, () => this.#giveUp.abort());
    // These waits reject only when the grace period is over, and the calls that are left are then cut off.
    await unlessAborted(this.#front.idle(), signal).catch(() => {});
    this.#listening?.stopAccepting();
    await delay(stragglersMs, signal).catch(() => {});
    await unlessAborted(this.#front.idle(), signal).catch(() => {});
    cancel();
    await this.#front.closeConnections();
    await this.#listening?.close();
    this.#connections.close();
    this.#state = "gone";
    await this.#heartbeats?.close();
  }
}
