// A cluster with an app, and a named job in each state that its page shows differently.

import { fileURLToPath } from "node:url";
import type { Dashboard } from "./dashboard.fixture.ts";
import { until } from "../processes/process-cluster.ts";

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

/** Deploys v8, with which every job of `remind` fails. */
export async function breakWithDeploy({ cluster, client }: Dashboard): Promise<void> {
  const remind = async (jobs: number, input: string) => {
    const { items } = await client.enqueue({
      jobs: Array.from({ length: jobs }, () => ({ task: "remind", input })),
    });
    for (const one of items) if ("jobId" in one) await client.job(one.jobId, { waitMs: 60_000 });
  };
  await remind(1, "text");
  await client.cordonWorker("shop-1");
  cluster.startWorker("shop-2", ["--app", app, "--app-version", "v8"]);
  await until(async () => (await client.apps()).items[0]?.current === "v8");
  await remind(5, "html");
  await until(async () => (await client.appActivity()).total.failing > 0);
}
