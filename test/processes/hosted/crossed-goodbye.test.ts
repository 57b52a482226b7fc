// The leader assigns jobs to a worker until it learns that the worker is leaving.

import { expect, test } from "vitest";
import { createProducer } from "../../../src/producer/index.ts";
import { createWorker, defineTask } from "../../../src/worker/hosted/index.ts";
import { Relay } from "../../tools/relay.ts";
import { until } from "../tools.ts";
import { Stage } from "./stage.ts";

const greet = defineTask({ name: "greet", run: (_: null, ctx) => ctx.emit("hello") });

test("a job whose assignment arrives as an idle worker closes has no gap in its stream", async () => {
  await using stage = await Stage.start();
  using relay = await Relay.open(() => Number(new URL(stage.url).port));
  const app = await stage.newApp();
  const jobs = createProducer({ url: app.url, token: app.token });
  await using old = createWorker({ ...app, url: `http://127.0.0.1:${relay.port}` });
  await old.handle(greet).start();

  let closed: Promise<void> | undefined;
  relay.tap = async ({ from, kind, bytes, pass }) => {
    if (from === "master" && kind === "session" && bytes.includes("greet")) {
      closed ??= old.close();
      await until(async () => (await stage.admin.workers()).items[0]?.state !== "active");
    }
    pass();
  };
  const { id } = await jobs.enqueue("greet", null);
  await until(() => closed !== undefined);
  await closed;

  await using next = createWorker(app);
  await next.handle(greet).start();
  const items = [];
  for await (const item of jobs.job("greet", id).stream()) items.push(item);
  expect(items).toMatchObject([{ kind: "value", value: "hello" }]);
});
