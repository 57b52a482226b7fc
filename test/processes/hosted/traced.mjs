// An application with its own tracer provider. It prints the ancestors of the spans that two of its jobs create.

import { trace } from "@opentelemetry/api";
import { NodeTracerProvider } from "@opentelemetry/sdk-trace-node";
import { createWorker, defineTask } from "skein/worker";

const spans = new Map();
const onStart = (span) => spans.set(span.spanContext().spanId, span);
new NodeTracerProvider({ spanProcessors: [{ onStart, onEnd() {} }] }).register();
const tracer = trace.getTracer("shop");

function ancestorsOf(span) {
  const parent = spans.get(span.parentSpanContext?.spanId);
  return parent ? [parent.name, ...ancestorsOf(parent)] : [];
}

const work = defineTask({ name: "work", run: () => ancestorsOf(tracer.startSpan("query")) });
const worker = createWorker({ app: "shop" }).handle(work);
const run = async () => worker.jobs.job("work", (await worker.jobs.enqueue("work")).id).result();

await tracer.startActiveSpan("boot", () => worker.start());
const traced = await tracer.startActiveSpan("request", run);
console.log(JSON.stringify({ traced, untraced: await run() }));
await worker.close();
