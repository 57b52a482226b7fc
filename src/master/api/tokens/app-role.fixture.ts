// A cluster in which the app "shop" has a token and a hosted worker, beside the app "bank" and a submitter.

import { vi } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { makeTaskToken } from "../../../payloads/transfer/task-tokens.ts";
import type { TaskTokenClaims } from "../../../protocol/access/token.ts";
import { ApiWorld } from "../api-world.fixture.ts";
import { viewOf } from "../jobs/flow-world.fixture.ts";
import { bearing, holder, sessionOf, waiting, type Holder } from "./holders.fixture.ts";

export const hostedInfo = { amounts: {}, hosted: { queues: {}, tasks: {} } };
export const shopManifest = manifestOf(["order"]);
export const bankManifest = manifestOf(["pay"], "v1", "bank");

export type Session = Awaited<ReturnType<typeof sessionOf>>;
export type Shop = Awaited<ReturnType<typeof openShop>>;

/** The worker of "shop" runs one job, whose task token is `pass`. No worker of "bank" is left. */
export async function openShop() {
  const world = await ApiWorld.open();
  const token = await holder(world, "app", "shop", { queues: ["mail", "search-*"] });
  const bank = await holder(world, "app", "bank");
  const ofBank = await hostedOf(world, bank, "bank@a", { manifest: bankManifest });
  ofBank.say({ kind: "goodbye", reason: "it is deploying" });
  await ofBank.closed;
  const session = await hostedOf(world, token, "shop@a");
  const job = await enqueue(world, { task: "order" });
  const pass = await runningTaskToken(world, session, job);
  const dispose = () => world[Symbol.asyncDispose]();
  return { world, token, bank, session, job, pass, [Symbol.asyncDispose]: dispose };
}

export function hostedOf(world: ApiWorld, who: Holder, id: string, more: object = {}) {
  return sessionOf(world, who, id, id, { info: hostedInfo, manifest: shopManifest, ...more });
}

/** Signs a task token with the key that the master has given to this session. */
export function signedBy({ told }: Session, attempt: TaskTokenClaims): Holder {
  const key = told.find((one) => one.kind === "welcome")?.key ?? "";
  return bearing(makeTaskToken(key, attempt, undefined));
}

export async function runningTaskToken(world: ApiWorld, session: Session, job: string) {
  await vi.waitUntil(async () => (await viewOf(world, job)).attempts === 1, waiting);
  return signedBy(session, { job: (await viewOf(world, job)).number, task: 0, attempt: 1 });
}

/** Returns the new job's id, or else the code of the refusal. */
export async function enqueue(world: ApiWorld, job: object, who?: Holder): Promise<string> {
  const { json, text } = await world.post("/v1/enqueue", { jobs: [job] }, who);
  const [item] = (json["items"] ?? []) as { jobId?: string; problem?: { code: string } }[];
  return item?.jobId ?? item?.problem?.code ?? text;
}

export function refusalOf({ told }: Session): string | undefined {
  const refusal = told.find((one) => one.kind === "refuse");
  return refusal && `${refusal.code}: ${refusal.message}`;
}
