// One call, from a gateway's door to its end. It stands in for src/gateway/proxy.ts: the real balancer decides,
// and this class dials. It also checks how often the call is carried out, and why it fails.

import type { Failure } from "../../../src/gateway/balancing/balancer.ts";
import { Call, type CallPort, type Replica } from "../../../src/gateway/balancing/call.ts";
import type { SkeinError } from "../../../src/protocol/errors.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { dial, type Link, type Listener } from "../network.ts";
import type { SimServices } from "../world.ts";
import type { OpenCall, SimGateway } from "./gateway.ts";
import { replies, type Work } from "./replica.ts";

export interface CallPlan {
  readonly service: string;
  readonly method: "GET" | "POST";
  readonly ms: number;
  /** Nothing excuses a failure of this call. */
  readonly mustSucceed: boolean;
}

/** The clocks of gateways are up to 1 % fast. */
const slack = 0.98;

export class SimCall implements CallPort, OpenCall, Work {
  at: string | undefined;
  readonly ms: number;
  readonly #services: SimServices;
  readonly #gateway: SimGateway;
  readonly #plan: CallPlan;
  readonly #call: Call;
  readonly #name: string;
  readonly #beganAt: number;
  #sentAt = 0;
  #timeoutMs = 0;
  #runs = 0;
  /** How often a replica may have had the call and gave no answer. */
  #breaks = 0;
  #hangUp = () => {};

  constructor(services: SimServices, gateway: SimGateway, plan: CallPlan) {
    const { service, method, ms } = plan;
    this.#services = services;
    this.#gateway = gateway;
    this.#plan = plan;
    this.ms = ms;
    this.#name = `${method} ${++services.counts.calls} of ${service} at ${gateway.node}`;
    this.#beganAt = services.world.timeline.now;
    const request = { service, method, fn: undefined, hasIdempotencyKey: false, isInsider: true };
    this.#call = new Call(request, this);
    gateway.calls.add(this);
    gateway.balancer.begin(this.#call);
  }

  // ── what the balancer orders ───────────────────────────────────────────────────────────

  send({ listing: { entry, version } }: Replica): void {
    const { world, processes } = this.#services;
    const gateway = this.#gateway;
    this.#check(gateway.lists(entry.id), `G2: it goes to ${entry.id}, which the table leaves out`);
    const hasRoom = gateway.callsAt(entry.id) < version.concurrency;
    this.#check(hasRoom, `G4: it goes to ${entry.id}, which is full`);
    this.at = entry.id;
    this.#sentAt = world.timeline.now;
    this.#timeoutMs = version.timeoutMs;
    const abort = dial(world, {
      caller: gateway,
      target: this.#portOf(entry.worker, entry.local),
      timeoutMs: limits.replicaConnectMs,
      accept: (link) => {
        const replica = processes.get(entry.local);
        if (replica) replica.accept(link, this);
        else link.drop("listener");
      },
      connected: (link) => this.#connected(link),
      failed: () => this.#failed("unreached"),
    });
    this.#hangUp = () => abort("drop");
  }

  #portOf(node: string, local: string): Listener {
    const { world, processes } = this.#services;
    const worker = world.workers.find((one) => one.node === node);
    return {
      node,
      get machineDown() {
        return worker?.machineDown ?? true;
      },
      get listening() {
        return processes.get(local)?.listens ? worker?.life?.process : undefined;
      },
    };
  }

  recall(): void {
    this.#breaks++;
    this.#services.counts.recalledCalls++;
    this.#close();
  }

  hasBody(): boolean {
    return true;
  }

  fail({ code, message }: SkeinError): void {
    const { world, counts } = this.#services;
    world.timeline.trace(`${this.#name} fails: ${message}`);
    counts.failedCalls++;
    this.#noteFault();
    this.#check(!this.#plan.mustSucceed, `P10: it fails without a reason: ${message}`);
    this.#check(this.#allows(code), `G5: it must not fail with: ${message}`);
    this.lose();
  }

  #allows(code: SkeinError["code"]): boolean {
    const { now } = this.#services.world.timeline;
    const { service, method } = this.#plan;
    if (code === "call_broken") return this.#breaks >= (method === "GET" ? 2 : 1);
    if (code === "call_timeout") return now - this.#sentAt >= this.#timeoutMs * slack;
    if (code === "unknown_service") return this.#gateway.entryOf(service) === undefined;
    if (code !== "service_down" && code !== "service_full") return false;
    const waiting = [...this.#gateway.calls].filter(({ at }) => at === undefined);
    if (code === "service_full" && waiting.length > limits.callsWaitingMax) return true;
    return now - this.#beganAt >= limits.callWaitMs * slack && !this.#hasFineReplica();
  }

  /** Whether the table has a ready replica that is idle, and that no breaker can be keeping calls from. */
  #hasFineReplica(): boolean {
    const gateway = this.#gateway;
    const since = this.#services.world.timeline.now - limits.breakerMaxMs / slack;
    return (gateway.entryOf(this.#plan.service)?.replicas ?? []).some(
      ({ id, state }) =>
        state === "ready" &&
        gateway.callsAt(id) === 0 &&
        (gateway.faultAt.get(id) ?? -Infinity) < since,
    );
  }

  // ── what happens on the way ────────────────────────────────────────────────────────────

  #connected(link: Link): void {
    const { balancer } = this.#gateway;
    link.listen("dialler", {
      receive: ([reply]) => this.#answered(reply),
      closed: () => this.#failed("broken"),
    });
    if (this.#call.state !== "sent" || this.#call.replica?.listing.entry.id !== this.at) return;
    link.send("dialler", new Uint8Array(0));
    balancer.reached(this.#call);
    balancer.waitFor(this.#call, "replica");
  }

  carriedOut(): void {
    const most = this.#plan.method === "GET" ? 2 : 1;
    this.#check(++this.#runs <= most, `G5: it is carried out ${this.#runs} times`);
    if (this.#runs === 2) this.#services.counts.repeatedCalls++;
  }

  #answered(reply: number | undefined): void {
    if (reply === replies.refused) return this.#failed("refused");
    const { balancer } = this.#gateway;
    this.#check(reply === replies.ok || !this.#plan.mustSucceed, "P10: a sick replica answers it");
    balancer.answered(this.#call, reply === replies.ok ? 200 : 500);
    this.lose();
    balancer.end(this.#call, "complete");
  }

  #failed(kind: Exclude<Failure["kind"], "malformed">): void {
    this.#services.world.timeline.trace(`${this.#name} is ${kind} at ${this.at}`);
    if (kind === "broken") this.#breaks++;
    this.#noteFault();
    this.#close();
    this.#gateway.balancer.failed(this.#call, { kind });
  }

  /** The client has gone. */
  abandon(): void {
    if (!this.#gateway.calls.has(this)) return;
    this.#noteFault();
    this.lose();
    this.#gateway.balancer.end(this.#call, "gone");
  }

  lose(): void {
    this.#close();
    this.#gateway.calls.delete(this);
  }

  #close(): void {
    this.#hangUp();
    this.at = undefined;
  }

  #noteFault(): void {
    const { now } = this.#services.world.timeline;
    if (this.at !== undefined) this.#gateway.faultAt.set(this.at, now);
  }

  /** `what` begins with the number of a rule, and then calls this call "it". */
  #check(condition: boolean, what: string): void {
    if (!condition) this.#services.world.fail(`${what} (${this.#name})`);
  }
}
