import { SpanStatusCode, trace } from "@opentelemetry/api";
import { NodeTracerProvider } from "@opentelemetry/sdk-trace-node";
import { expect, onTestFinished, test } from "vitest";
import { endReasons } from "../../../protocol/model.ts";
import type { SlotJob } from "../common/wire.ts";
import { Trial } from "../slot-trial.fixture.ts";
import { traceAttempt } from "./slot-trace.ts";

const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

test("a function is given the context of its submit", async () => {
  await using trial = new Trial({
    module: `export const t = task("t", (_, ctx) => ctx.traceparent);`,
    job: { traceparent },
  });
  expect((await trial.one()).value).toBe(traceparent);
});

test("a command finds the context of its submit in TRACEPARENT, unless its job says another", async () => {
  const argv = ["sh", "-c", "echo $TRACEPARENT"];
  const run = async (env: Record<string, string>) => {
    await using trial = new Trial({ command: { argv, env, stdin: "none" }, job: { traceparent } });
    return (await trial.one()).value.stdout;
  };
  expect(await run({})).toBe(`${traceparent}\n`);
  expect(await run({ TRACEPARENT: "mine" })).toBe("mine\n");
});

test("without a context in the submit there is none", async () => {
  await using trial = new Trial({
    module: `export const t = task("t", (_, ctx) => String(ctx.traceparent));`,
  });
  expect((await trial.one()).value).toBe("undefined");
});

test.each([{}, { perSlot: 2 }])(
  "with a provider, any job gets a span with its queue and its exception (%j)",
  async (job) => {
    await using trial = new Trial({
      job: { ...job, queue: "mail" },
      module: `import { createRequire } from "node:module";
      const sdk = createRequire(${JSON.stringify(import.meta.url)})("@opentelemetry/sdk-trace-node");
      const spans = [];
      const onEnd = ({ attributes, events, parentSpanContext }) => spans.push({ attributes, events, isRoot: !parentSpanContext });
      new sdk.NodeTracerProvider({ spanProcessors: [{ onStart() {}, onEnd }] }).register();
      export const t = task("t", (fails) => { if (fails) throw new RangeError("no address"); return spans; });`,
    });
    await trial.until(() => trial.ready);
    await trial.one(true);
    const exception = {
      "exception.type": "RangeError",
      "exception.message": "no address",
      "exception.stacktrace": expect.stringContaining(" at "),
    };
    expect((await trial.one(false)).value).toMatchObject([
      {
        isRoot: true,
        attributes: { "messaging.system": "skein", "messaging.destination.name": "mail" },
        events: [{ name: "exception", attributes: exception }],
      },
    ]);
  },
);

test("the span of an attempt whose workflow is refused is not an error", async () => {
  const spans: { status: { code: number }; events: { name: string }[] }[] = [];
  const onEnd = (span: (typeof spans)[number]) => void spans.push(span);
  const done = async () => {};
  const processor = { onStart() {}, onEnd, forceFlush: done, shutdown: done };
  new NodeTracerProvider({ spanProcessors: [processor] }).register();
  onTestFinished(() => trace.disable());
  // A span reads nothing else.
  const job = { job: "4f2a", name: "order", queue: "default", worker: "w1" } as SlotJob;
  traceAttempt(job, { task: 0, attempt: 1 })?.end(endReasons.parked.code, "{}");
  expect(spans).toMatchObject([
    { status: { code: SpanStatusCode.UNSET }, events: [{ name: "parked" }] },
  ]);
});
