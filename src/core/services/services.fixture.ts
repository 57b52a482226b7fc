// Drives services in the pure state machine. The test plays the workers and the gateways.

import { endReasons } from "../../protocol/model.ts";
import type { ServedFunction } from "../../protocol/model/services.ts";
import type { WorkerInfo } from "../../protocol/model/workers.ts";
import { encodeOutcomes } from "../../protocol/outcome-block.ts";
import { Cluster } from "../cluster.fixture.ts";
import type { RequestKey } from "../entry.ts";
import { present } from "../invariants.ts";
import type { Service } from "./service.ts";
import type { SetServiceRequest } from "./change.ts";
import { explainService } from "./explain.ts";
import { replicasOf, type Replica } from "./replicas.ts";
import { deployOutcome } from "./status.ts";

export type Change = SetServiceRequest["change"];

export function command(word: string): NonNullable<Change["code"]> {
  return { kind: "command", argv: [word], env: {}, stdin: "none" };
}

export class ServiceCluster extends Cluster {
  #deploys = 0;

  /** A worker with room for `replicas` replicas of the default size. */
  host(id: string, replicas = 16, more: Partial<WorkerInfo> = {}): number {
    return this.worker(id, { cpu: 2_000, memory: replicas * 256_000 }, { protocol: 3, ...more });
  }

  set(change: Change, name = "web", key: RequestKey | null = null) {
    const id = `f${(++this.#deploys).toString(16).padStart(15, "0")}`;
    const who = { by: "test", anyOwner: false, namespace: "default" };
    return this.ask({ kind: "setService", name, id, key, change, ...who });
  }

  /** Deploys a first version, and lets all its replicas become ready. */
  serve(replicas: number, change: Change = {}, name = "web"): void {
    this.set({ code: command("v1"), replicas: { min: replicas, max: replicas }, ...change }, name);
    this.settle(name);
  }

  service(name = "web"): Service {
    return present(this.state.services.get(name), name);
  }

  replicas(name = "web"): Replica[] {
    const service = this.state.services.get(name);
    return service ? replicasOf(this.state, service) : [];
  }

  replica(version: number, task: number, name = "web"): Replica {
    const found = this.replicas(name).find((one) => one.version === version && one.task === task);
    return present(found, `replica ${task} of v${version}`);
  }

  /** Such as "v1/0 ready a, v2/0 waiting". */
  summary(name = "web"): string {
    return this.replicas(name)
      .map((one) => `v${one.version}/${one.task} ${one.state} ${one.worker?.info.id ?? ""}`.trim())
      .join(", ");
  }

  say(
    replica: Replica,
    said: "ready" | "sick" | "busy",
    functions: readonly ServedFunction[] = [],
    exposed?: string,
  ): void {
    const { job, task, attempt, worker } = replica;
    const { number, info } = present(worker, "worker");
    const place = { local: "127.0.0.1:4000", via: "", pin: "" };
    const health = { state: said === "sick" ? said : "ready", isBusy: said === "busy" } as const;
    const replicas = [{ job: job.number, task, attempt, ...health, place, functions, exposed }];
    this.ask({ kind: "serving", worker: number, incarnation: info.incarnation, replicas });
  }

  idle({ job, task, attempt }: Replica): void {
    this.ask({ kind: "replicasIdle", replicas: [{ job: job.number, task, attempt }] });
  }

  end(replica: Replica, code = endReasons.exit.code, error: object = {}): void {
    const { job, task, attempt } = replica;
    const { number: worker, info, reports } = present(replica.worker, "worker");
    const value = new TextEncoder().encode(JSON.stringify(error));
    const bytes = encodeOutcomes([{ task, attempt, code, micros: 1, logBytes: 0, value }]);
    const blocks = [{ job: job.number, bytes }];
    const { incarnation } = info;
    this.ask({ kind: "report", worker, incarnation, n: reports + 1, blocks, returned: [] });
  }

  /** Lets one replica take its next step. Returns false if none has one. */
  step(name = "web"): boolean {
    const all = this.replicas(name);
    const replica = all.find(({ state }) => ["starting", "leaving", "stopping"].includes(state));
    if (replica?.state === "starting") this.say(replica, "ready");
    else if (replica?.state === "leaving") this.idle(replica);
    else if (replica) this.end(replica, endReasons.unwanted.code);
    return replica !== undefined;
  }

  settle(name = "web", poll = () => {}): void {
    for (let steps = 0; this.step(name); steps++) {
      if (steps > 1_000) throw new Error(`${name} does not settle: ${this.summary(name)}`);
      poll();
    }
  }

  drain(worker: number, exit = true, deadlineMs = 0): void {
    this.ask({ kind: "drain", worker, exit, deadlineMs, undo: false });
  }

  outcome(version: number, name = "web"): string {
    const outcome = deployOutcome(this.state, this.service(name), version);
    return typeof outcome === "string" ? outcome : `${outcome.code}: ${outcome.message}`;
  }

  explained(name = "web") {
    return explainService(this.state, this.service(name), this.time);
  }
}
