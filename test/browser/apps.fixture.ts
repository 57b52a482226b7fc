// A cluster with an app, and a named job in each state that its page shows differently.

import { fileURLToPath } from "node:url";
import type { Dashboard } from "./dashboard.fixture.ts";
import { endProcess, until } from "../processes/process-cluster.ts";

const app = fileURLToPath(new URL("./shop-app.mjs", import.meta.url));

/** `customer` is in the order's id, tenant, input and step, and in the failure's error. */
export async function openShop({ cluster, client }: Dashboard, customer: string) {
  cluster.startWorker("shop-1", ["--app", app, "--app-version", "v7"]);
  await until(async () => (await client.apps()).items.length > 0);
  const input = { customer };
  const { items } = await client.enqueue({
    jobs: [
      { task: "order", id: `order of ${customer}`, tenant: customer, input },
      { task: "charge", id: "7", input },
      { task: "remind", id: "7", delay: "3d" },
    ],
  });
  const [order = "", charge = "", remind = ""] = items.map((one) =>
    "jobId" in one ? one.jobId : "",
  );
  await until(async () => (await client.job(order)).suspended !== undefined);
  await client.job(charge, { waitMs: 60_000 });
  return { order, charge, remind };
}

/** Enqueues another order in an open shop, and returns its job once it waits for the payment. */
export async function suspendedOrder({ client }: Dashboard, id: string): Promise<string> {
  await client.enqueue({ jobs: [{ task: "order", id, input: { customer: "bo" } }] });
  await until(async () => (await client.namedJob("order", id)).suspended !== undefined);
  return (await client.namedJob("order", id)).id;
}

/** Call this after `openShop`. It deploys v8 in the middle of a tour, which then waits for the event "boarded". */
export async function openTour({ cluster, client }: Dashboard, customer: string): Promise<string> {
  const { items } = await client.enqueue({ jobs: [{ task: "tour", id: "595", input: customer }] });
  const [tour = ""] = items.map((one) => ("jobId" in one ? one.jobId : ""));
  const waitsFor = (name: string) =>
    until(async () => (await client.job(tour)).suspended?.waits[0]?.name === name);
  await waitsFor("approved");
  await endProcess(cluster.worker("shop-1"), "SIGTERM");
  cluster.startWorker("shop-2", ["--app", app, "--app-version", "v8"]);
  await until(async () => JSON.stringify(await client.apps()).includes("shop-2"));
  await client.sendEvent(tour, "approved", { value: { by: customer } });
  await waitsFor("boarded");
  return tour;
}
