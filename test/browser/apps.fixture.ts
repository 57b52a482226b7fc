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

/** Deploys the next version in the middle of a tour, which then waits for the event "boarded". */
export async function openTour(dashboard: Dashboard, customer: string): Promise<string> {
  const { client } = dashboard;
  const { items } = await client.enqueue({ jobs: [{ task: "tour", id: "595", input: customer }] });
  const [tour = ""] = items.map((one) => ("jobId" in one ? one.jobId : ""));
  const waitsFor = (name: string) =>
    until(async () => (await client.job(tour)).suspended?.waits[0]?.name === name);
  await waitsFor("approved");
  await deploy(dashboard);
  await client.sendEvent(tour, "approved", { value: { by: customer } });
  await waitsFor("boarded");
  return tour;
}

/** Deploys the next version, with which every job of `remind` fails. */
export async function breakWithDeploy(dashboard: Dashboard): Promise<void> {
  const { client } = dashboard;
  const remind = async (jobs: number, input: string) => {
    const { items } = await client.enqueue({
      jobs: Array.from({ length: jobs }, () => ({ task: "remind", input })),
    });
    for (const one of items) if ("jobId" in one) await client.job(one.jobId, { waitMs: 60_000 });
  };
  await remind(1, "text");
  await deploy(dashboard);
  await remind(5, "html");
  await until(async () => (await client.appActivity()).total.failing > 0);
}

/** Replaces the worker: shop-1 has v7, shop-2 has v8, and so on. */
async function deploy({ cluster, client }: Dashboard): Promise<void> {
  const shop = async () => (await client.apps()).items[0];
  const deploys = (await shop())?.versions.length ?? 0;
  const version = `v${7 + deploys}`;
  await endProcess(cluster.worker(`shop-${deploys}`), "SIGTERM");
  cluster.startWorker(`shop-${deploys + 1}`, ["--app", app, "--app-version", version]);
  await until(async () => (await shop())?.current === version);
}
