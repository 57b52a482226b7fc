// Deploys, replicas and gateways for API tests. Requests to the loop stand for workers, and heartbeats over HTTP for
// gateways.

import { replicasOf, type Replica } from "../../../core/services/replicas.ts";
import { endReasons } from "../../../protocol/model.ts";
import type { Heartbeat, Table } from "../../../protocol/services/gateway-views.ts";
import type { ServiceChangeInput } from "../../../protocol/services/service-routes.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { firstHeartbeat } from "../../controllers/services/services.fixture.ts";
import { workerInfo, type Answered, type ApiWorld, type Asked } from "../api-world.fixture.ts";

export const server = { code: { kind: "command" as const, argv: ["node", "server.js"] } };

/** `path` is the service's name, with a query if there is one. */
export function patch(
  world: ApiWorld,
  path: string,
  change: ServiceChangeInput | Record<string, unknown>,
  asked: Asked = {},
): Promise<Answered> {
  return world.call("PATCH", `/v1/services/${path}`, { body: JSON.stringify(change), ...asked });
}

export async function addWorker(world: ApiWorld, id = "w1"): Promise<number> {
  const amounts = { cpu: 4_000, memory: 8_192_000 };
  const info = { ...workerInfo(id, amounts), network: "here" };
  const request = { kind: "register", info, otherAnswers: false, started: [] } as const;
  return (await propose(world.master, request)).worker;
}

export function replicas(world: ApiWorld, name = "web"): Replica[] {
  return world.master.loop.peek((state) => {
    const service = state.services.get(name);
    return service ? replicasOf(state, service) : [];
  });
}

/** Lets replicas become ready until none is starting. */
export async function becomeReady(world: ApiWorld, name = "web"): Promise<void> {
  for (;;) {
    const starting = replicas(world, name).find(({ state }) => state === "starting");
    if (!starting?.worker) return;
    const { job, task, attempt, worker } = starting;
    const place = { local: `127.0.0.1:${9_000 + task}`, via: "", pin: "" };
    await propose(world.master, {
      kind: "serving",
      worker: worker.number,
      incarnation: worker.info.incarnation,
      replicas: [{ job: job.number, task, attempt, state: "ready", place, functions: [] }],
    });
  }
}

/** Reports the end of each replica that is in this state. */
export async function end(
  world: ApiWorld,
  state: Replica["state"],
  code: number = endReasons.unwanted.code,
  message = "",
): Promise<void> {
  const value = Buffer.from(JSON.stringify({ name: "Error", message }));
  for (const { job, task, attempt, worker } of replicas(world).filter((one) => one.state === state))
    await world.report(worker?.number ?? 0, job.id, [{ task, attempt, code, value }]);
}

export class FakeGateway {
  table: Table | undefined;
  readonly #world: ApiWorld;
  readonly #id: string;
  #n = 0;

  constructor(world: ApiWorld, id = "g1") {
    this.#world = world;
    this.#id = id;
  }

  async heartbeat(more: Partial<Heartbeat> = {}, asked: Asked = {}, waitMs = 0): Promise<Answered> {
    const { journalId = null, index: have = 0 } = this.table ?? {};
    const heartbeat = { ...firstHeartbeat, n: ++this.#n, journalId, have, ...more };
    const answer = await this.#world.post(
      `/v1/gateways/${this.#id}?wait=${waitMs}`,
      heartbeat,
      asked,
    );
    // The route's schema describes the answer.
    this.table = (answer.json["table"] as Table | null | undefined) ?? this.table;
    return answer;
  }

  /** Takes the newest table and confirms it. */
  async catchUp(more: Partial<Heartbeat> = {}): Promise<void> {
    while ((await this.heartbeat(more)).json["table"]);
  }
}
